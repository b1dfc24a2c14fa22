/* SPDX-License-Identifier: Apache-2.0 */
/* etcd_fields.h: the field numbers of the protobuf messages in etcd's database. etcd_file.h says where they are
 * stored. */
#ifndef HOLDFAST_FILES_ETCD_FIELDS_H
#define HOLDFAST_FILES_ETCD_FIELDS_H

/* The fields of mvccpb.KeyValue are those of the API (api/rpc/rpc_kv_fields.h). */
enum { ETCD_ALARM_MEMBER = 1, ETCD_ALARM_TYPE };
enum { ETCD_LEASE_ID = 1, ETCD_LEASE_TTL };
enum { ETCD_ROLE_NAME = 1, ETCD_ROLE_PERMISSION };
enum { ETCD_PERMISSION_TYPE = 1, ETCD_PERMISSION_KEY, ETCD_PERMISSION_RANGE_END };
enum { ETCD_USER_NAME = 1, ETCD_USER_HASH, ETCD_USER_ROLE, ETCD_USER_OPTIONS };
enum { ETCD_OPTIONS_NO_PASSWORD = 1 };

#endif
