/* SPDX-License-Identifier: Apache-2.0 */
/* program_page.c: the manual page of a program, from the table of its command line. */
#include "manual/pages.h"
#include "manual/roff.h"

#include <string.h>

static void print_option(FILE *out, const struct usage_option *option, const char *text)
{
    char form[128];
    char term[160];
    char line[1024];
    usage_option_form(option, form, sizeof(form));
    if (option->letter != '\0') {
        (void)snprintf(term, sizeof(term), "-%c, %s", option->letter, form);
    } else {
        (void)snprintf(term, sizeof(term), "%s", form);
    }
    roff_term(out, term);
    if (option->fallback != NULL) {
        (void)snprintf(line, sizeof(line), "%s. Default: %s.", text, option->fallback);
    } else {
        (void)snprintf(line, sizeof(line), "%s.", text);
    }
    roff_text(out, line);
}

static void print_terms(FILE *out, const char *title, const struct usage_term *terms)
{
    if (terms == NULL) {
        return;
    }
    roff_heading(out, title);
    for (; terms->name != NULL; terms++) {
        roff_term(out, terms->name);
        roff_text(out, terms->text);
    }
}

static void print_command(const struct usage_program *program, const struct usage_command *command, FILE *out)
{
    char title[256];
    char text[512];
    const char *option_text = NULL;
    const struct usage_option *option = NULL;
    (void)snprintf(title, sizeof(title), "%s%s%s", command->name, command->arguments[0] != '\0' ? " " : "",
                   command->arguments);
    (void)snprintf(text, sizeof(text), "%s.", command->text);
    roff_subheading(out, title);
    roff_text(out, text);
    if (command->details != NULL) {
        roff_text(out, "\n");
        roff_text(out, command->details);
    }
    for (size_t i = 0; (option = usage_command_option(program, command, i, &option_text)) != NULL; i++) {
        print_option(out, option, option_text);
    }
    fprintf(out, ".PP\nExample:\n");
    roff_example(out, command->example);
}

void page_program(const struct usage_program *program, FILE *out)
{
    roff_start(out, program->name, program->section, program->title);
    roff_heading(out, "Synopsis");
    fprintf(out, ".B %s\n%s[\\fIOPTION\\fR...]\n", program->name,
            program->command_count > 0 ? "\\fICOMMAND\\fR [\\fIARGUMENT\\fR...] " : "");
    roff_heading(out, "Description");
    roff_text(out, program->text);
    roff_text(out, "\n");
    roff_text(out, program->description);
    if (program->command_count > 0) {
        roff_heading(out, "Commands");
    }
    for (size_t i = 0; i < program->command_count; i++) {
        print_command(program, &program->commands[i], out);
    }
    roff_heading(out, program->command_count > 0 ? "Global options" : "Options");
    for (size_t i = 0; i < program->option_count; i++) {
        if (program->options[i].everywhere || program->command_count == 0) {
            print_option(out, &program->options[i], program->options[i].text);
        }
    }
    roff_term(out, "-h, --help");
    roff_text(out, program->command_count > 0 ? "Print help for the program or a command." : "Print help.");
    roff_term(out, "-V, --version");
    roff_text(out, "Print the version.");
    roff_heading(out, "Exit status");
    for (const struct usage_exit *at = program->exits; at->text != NULL; at++) {
        char code[16];
        (void)snprintf(code, sizeof(code), "%d", at->code);
        roff_term(out, code);
        roff_text(out, at->text);
    }
    print_terms(out, "Environment", program->environment);
    print_terms(out, "Files", program->files);
    if (program->example != NULL) {
        roff_heading(out, "Examples");
        roff_example(out, program->example);
    }
    roff_heading(out, "See also");
    roff_text(out, program->also);
}
