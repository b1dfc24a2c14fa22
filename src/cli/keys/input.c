/* SPDX-License-Identifier: Apache-2.0 */
/* input.c: see input.h. */
#include "input.h"

#include <unistd.h>

#define INPUT_READ_BYTES (64 * 1024)
#define INPUT_BYTES_MAX  (64 * 1024 * 1024) /* the server's limit is far lower, and its error names it */

bool cli_read_input(struct buffer *out)
{
    ssize_t count = 0;
    do {
        count = read(STDIN_FILENO, buffer_extend(out, INPUT_READ_BYTES), INPUT_READ_BYTES);
        out->size -= INPUT_READ_BYTES - (count > 0 ? (size_t)count : 0);
    } while (count > 0 && out->size <= INPUT_BYTES_MAX);
    return count == 0;
}
