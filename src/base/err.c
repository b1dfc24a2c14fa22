/* SPDX-License-Identifier: Apache-2.0 */
/*
 * err.c: the texts of error codes, and the end of a process after a failed assertion. src/api maps errors to gRPC codes
 * and etcd's texts.
 */
#include "base.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

void problem_set(struct problem *problem, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(problem->text, sizeof(problem->text), format, arguments);
    va_end(arguments);
}

const char *err_text(enum err error)
{
    static const char *const texts[ERR_COUNT] = {
#define ERR_TEXT(code, text) [code] = text,
        ERR_TABLE(ERR_TEXT)
#undef ERR_TEXT
    };
    /* A number from a newer peer must not become an index. */
    if ((unsigned)error >= (unsigned)ERR_COUNT) {
        return "unknown error";
    }
    return texts[error];
}

const char *errno_text(int number)
{
    static _Thread_local char unknown[sizeof("Unknown error -2147483648")];
    return strerror_r(number, unknown, sizeof(unknown));
}

#define ASSERT_LINE_MAX 512

void assert_failed(const char *grade, const char *what, const char *file, int line)
{
    /* Straight to stderr: a sink that hands lines to another thread would not run again. */
    char text[ASSERT_LINE_MAX];
    int length = snprintf(text, sizeof(text), "bug: assert failed grade=%s condition=\"%s\" place=%s:%d", grade, what,
                          file, line);
    size_t size = length < 0 ? 0 : (size_t)length;
    if (size >= sizeof(text)) {
        size = sizeof(text) - 1;
    }
    log_write_stderr(LOG_ERROR, text, size);
    abort();
}
