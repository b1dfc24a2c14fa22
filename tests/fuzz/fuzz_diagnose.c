/* SPDX-License-Identifier: Apache-2.0 */
/* fuzz_diagnose.c: requests of Diagnose. Any bytes are refused or answered, and the answer has only short, printable texts. */
#include "api/rpc/rpc_doctor.h"
#include "text.h"

#include <string.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void check_text(const char *text)
{
    ASSERT(strlen(text) < 8192);
    ASSERT(utf8_valid(view_of_text(text)));
    for (; *text != '\0'; text++) {
        ASSERT((unsigned char)*text >= ' ');
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    uint8_t *answer = NULL;
    size_t answer_size = 0;
    if (rpc_diagnose(view_of(data, size), &(struct response_header){0}, &answer, &answer_size) != OK) {
        return 0;
    }
    Holdfast__V1__DiagnoseResponse *response = holdfast__v1__diagnose_response__unpack(NULL, answer_size, answer);
    ASSERT(response != NULL);
    for (size_t i = 0; i < response->n_findings; i++) {
        check_text(response->findings[i]->node);
        check_text(response->findings[i]->text);
    }
    holdfast__v1__diagnose_response__free_unpacked(response, NULL);
    mem_free(answer);
    return 0;
}
