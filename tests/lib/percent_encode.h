/* SPDX-License-Identifier: Apache-2.0 */
/* percent_encode.h: appends bytes percent-encoded: all except letters, digits and "-._~/". */
#ifndef HOLDFAST_TESTS_PERCENT_ENCODE_H
#define HOLDFAST_TESTS_PERCENT_ENCODE_H

#include "base.h"

#include <string.h>

static inline void web_percent_encode(struct view bytes, struct buffer *out)
{
    static const char digits[] = "0123456789ABCDEF";
    static const char plain[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-._~/";
    for (size_t i = 0; i < bytes.size; i++) {
        uint8_t byte = bytes.data[i];
        if (memchr(plain, byte, sizeof plain - 1) != NULL) {
            buffer_u8(out, byte);
        } else {
            buffer_u8(out, '%');
            buffer_u8(out, (uint8_t)digits[byte >> 4]);
            buffer_u8(out, (uint8_t)digits[byte & 15]);
        }
    }
}

#endif
