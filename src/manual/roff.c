/* SPDX-License-Identifier: Apache-2.0 */
/* roff.c: see roff.h. */
#include "manual/roff.h"

#include <ctype.h>
#include <stdbool.h>
#include <string.h>

/* Escape plain text: "-" stays an ASCII hyphen, and no line can begin with a request. */
static void print_escaped(FILE *out, const char *text, size_t size)
{
    if (size > 0 && (text[0] == '.' || text[0] == '\'')) {
        fprintf(out, "\\&");
    }
    for (size_t i = 0; i < size; i++) {
        switch (text[i]) {
        case '\\':
            fprintf(out, "\\e");
            break;
        case '-':
            fprintf(out, "\\-");
            break;
        case '^':
            fprintf(out, "\\(ha");
            break;
        case '~':
            fprintf(out, "\\(ti");
            break;
        case '`':
            fprintf(out, "\\(ga");
            break;
        case '\'':
            fprintf(out, "\\(aq");
            break;
        case '"':
            fprintf(out, "\\(dq"); /* a plain quote would end the macro's argument */
            break;
        default:
            fputc(text[i], out);
        }
    }
}

static void print_title(FILE *out, const char *title)
{
    for (; *title != '\0'; title++) {
        fputc(toupper((unsigned char)*title), out);
    }
}

void roff_start(FILE *out, const char *name, const char *section, const char *text)
{
    fprintf(out, ".\\\" Written by src/manual from the program's own tables.\n.TH ");
    print_title(out, name);
    fprintf(out, " %s \"\" \"holdfast " HOLDFAST_VERSION "\" \"holdfast\"\n.SH NAME\n%s \\- %s\n", section, name, text);
}

void roff_heading(FILE *out, const char *title)
{
    fprintf(out, ".SH ");
    print_title(out, title);
    fprintf(out, "\n");
}

void roff_subheading(FILE *out, const char *title)
{
    fprintf(out, ".SS \"");
    print_escaped(out, title, strlen(title));
    fprintf(out, "\"\n");
}

static void print_lines(FILE *out, const char *text, const char *paragraph)
{
    bool as_is = false; /* between .nf and .fi */
    while (*text != '\0') {
        size_t size = strcspn(text, "\n");
        bool wanted = text[0] == ' ';
        if (wanted != as_is) {
            fprintf(out, "%s\n", wanted ? ".nf" : ".fi");
            as_is = wanted;
        }
        if (size == 0) {
            fprintf(out, "%s\n", paragraph);
        } else {
            print_escaped(out, text, size);
            fprintf(out, "\n");
        }
        text += size + (text[size] == '\n');
    }
    if (as_is) {
        fprintf(out, ".fi\n");
    }
}

void roff_text(FILE *out, const char *text)
{
    print_lines(out, text, ".sp");
}

void roff_term(FILE *out, const char *term)
{
    fprintf(out, ".TP\n.B \"");
    print_escaped(out, term, strlen(term));
    fprintf(out, "\"\n");
}

void roff_example(FILE *out, const char *lines)
{
    fprintf(out, ".sp\n.nf\n.RS 4\n");
    while (*lines != '\0') {
        size_t size = strcspn(lines, "\n");
        print_escaped(out, size > 0 ? lines : "", size);
        fprintf(out, "%s\n", size == 0 ? "\\&" : "");
        lines += size + (lines[size] == '\n');
    }
    fprintf(out, ".RE\n.fi\n");
}
