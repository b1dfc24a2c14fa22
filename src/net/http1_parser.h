/* SPDX-License-Identifier: Apache-2.0 */
/*
 * http1_parser.h: the seam between http1.c and its parser library, which is llhttp if the Makefile finds it, and
 * otherwise its predecessor http-parser. Both have the same callbacks, status constants and struct members. The rest
 * of their APIs is wrapped here.
 */
#ifndef HOLDFAST_HTTP1_PARSER_H
#define HOLDFAST_HTTP1_PARSER_H

#include "base.h"

#ifdef HOLDFAST_LLHTTP

#include <llhttp.h>

typedef llhttp_t http1_parser;
typedef llhttp_settings_t http1_parser_settings;

#define HTTP1_PARSER_HAS_LENGTH F_CONTENT_LENGTH

/* Prepare for one request. `settings` must outlive the parser. */
static inline void http1_parser_init(http1_parser *parser, const http1_parser_settings *settings)
{
    llhttp_init(parser, HTTP_REQUEST, settings);
    llhttp_set_lenient_version(parser, 1); /* http1.c answers an unknown version with 505 */
}

/* Parse all of `in`, which is not empty. False: it is malformed, or a callback has failed. */
static inline bool http1_parser_run(http1_parser *parser, const http1_parser_settings *settings, struct view in)
{
    ASSERT(parser->settings == settings);
    return llhttp_execute(parser, (const char *)in.data, in.size) == HPE_OK;
}

static inline const char *http1_parser_method(const http1_parser *parser)
{
    return llhttp_method_name((llhttp_method_t)parser->method);
}

#else

#include <http_parser.h>

typedef http_parser http1_parser;
typedef http_parser_settings http1_parser_settings;

#define HTTP1_PARSER_HAS_LENGTH F_CONTENTLENGTH

static inline void http1_parser_init(http1_parser *parser, const http1_parser_settings *settings)
{
    UNUSED(settings);
    http_parser_init(parser, HTTP_REQUEST);
}

static inline bool http1_parser_run(http1_parser *parser, const http1_parser_settings *settings, struct view in)
{
    size_t used = http_parser_execute(parser, settings, (const char *)in.data, in.size);
    return used == in.size && HTTP_PARSER_ERRNO(parser) == HPE_OK;
}

static inline const char *http1_parser_method(const http1_parser *parser)
{
    return http_method_str((enum http_method)parser->method);
}

#endif
#endif
