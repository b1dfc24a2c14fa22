/* SPDX-License-Identifier: Apache-2.0 */
/*
 * system_cas.h: finds the CAs that the machine trusts. The OpenSSL and the libcurl in the programs of a release know
 * only Debian's folders, but these programs also run on other systems.
 */
#ifndef HOLDFAST_NET_SYSTEM_CAS_H
#define HOLDFAST_NET_SYSTEM_CAS_H

/* The path of the PEM file with all of these CAs. NULL: the machine has none that can be read. */
const char *system_cas_file(void);

#endif
