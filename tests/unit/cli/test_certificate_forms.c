/* SPDX-License-Identifier: Apache-2.0 */
/* test_certificate_forms.c: which files are read as certificates, and which nodes a certificate fits. (src/net/pem.c, x509.c) */
#include "suite.h"

#include "net/certs_issue.h"

#include <openssl/pem.h>
#include <string.h>

#define TEXT_MAX 4096

static char one[TEXT_MAX]; /* a certificate as OpenSSL writes it */
static uint8_t der[TEXT_MAX];
static size_t der_size;

static void make_one(void)
{
    struct certs_pair ca = certs_issue(CERTS_CA, "ca", NULL, 1, NULL);
    BIO *out = BIO_new(BIO_s_mem());
    uint8_t *at = der;
    CU_ASSERT_EQUAL(PEM_write_bio_X509(out, ca.certificate), 1);
    one[BIO_read(out, one, TEXT_MAX - 1)] = '\0';
    der_size = (size_t)i2d_X509(ca.certificate, &at);
    BIO_free(out);
    certs_pair_free(&ca);
}

/* Append the certificate with other line ends. */
static void append_one(struct buffer *file, const char *before, struct view line_end)
{
    buffer_append(file, before, strlen(before));
    for (const char *at = one; at[1] != '\0'; at++) {
        buffer_append(file, *at == '\n' ? (const void *)line_end.data : at, *at == '\n' ? line_end.size : 1);
    }
}

/* Frees the file. count 0: it is refused with these words. */
static void expect(struct buffer *file, int count, const char *words)
{
    const char *why = NULL;
    STACK_OF(X509) *all = x509_read_all(view_of(file->data, file->size), &why);
    if (count > 0 ? sk_X509_num(all) != count : all != NULL || strstr(why, words) == NULL) {
        printf("\nexpected %d \"%s\", got %d \"%s\"\n", count, words, sk_X509_num(all), why != NULL ? why : "");
        CU_FAIL("another result");
    }
    x509_free_all(all);
    buffer_free(file);
}

static void a_second_certificate_is_read_or_named(void)
{
    static const struct {
        const char *before, *line_end;
        int count;
        const char *words;
    } forms[] = {
        {"", "\n", 2, ""},
        {"\n    ", "\n    ", 2, ""},
        {"\r\n\xef\xbb\xbf", "\r\n", 2, ""},
        {" ", " ", 2, ""},
        {"\nsubject=CN = Zo\xeb\nBag Attributes\n", "\r", 2, ""},
        {"\n# ", "\n# ", 1, ""},
        {"\n#", "\n", 1, ""},
        {"\n", "\\n", 0, "as in JSON"},
        {"\n> ", "\n> ", 0, "other text before"},
        {"\nLS0tLS1CRUdJTiBDRVJU\n", "\n", 0, "still in base64"},
        {"\n-----BEGIN CERTIFICATE-----\nMIIB\n", "\n", 0, "cut off"},
        {"\nMIIB\n-----END CERTIFICATE-----\n", "\n", 0, "without a complete BEGIN"},
        {"\n\xe2\x80\x94"
         "BEGIN CERTIFICATE\n",
         "\n", 0, "typographic"},
        {"\n-----BEGIN PKCS7-----\nMIIB\n-----END PKCS7-----\n", "\n", 0, "PKCS#7"},
        {"\n-----BEGIN CERTIFICATE-----\nMIIB\n-----END CERTIFICATE-----\n", "\n", 0, "damaged"},
    };
    make_one();
    for (size_t i = 0; i < ARRAY_COUNT(forms); i++) {
        struct buffer file = {0};
        append_one(&file, "", view_of_text("\n"));
        append_one(&file, forms[i].before, view_of_text(forms[i].line_end));
        expect(&file, forms[i].count, forms[i].words);
    }
}

static void binary_forms_are_named(void)
{
    make_one();
    for (int second = 0; second < 2; second++) {
        struct buffer file = {0};
        buffer_append(&file, one, second ? strlen(one) : 0);
        buffer_append(&file, der, der_size);
        expect(&file, 0, "DER");
        buffer_append(&file, one, second ? strlen(one) : 0);
        for (const char *at = one; *at != '\0'; at++) {
            buffer_append(&file, (const char[]){*at, 0}, 2);
        }
        expect(&file, 0, "UTF-16");
    }
    struct buffer file = {0};
    buffer_append(&file, "\x30\x82\x04\x10\x02\x01\x03\x30", 8);
    expect(&file, 0, "PKCS#12");
}

/* Also shows, under a sanitizer, that no cut leads beyond the bytes. */
static void a_cut_file_is_refused(void)
{
    make_one();
    for (size_t size = 0; size < strlen(one) - 1; size++) {
        const char *why = NULL;
        struct bytes cut = bytes_copy(view_of(one, size));
        CU_ASSERT_TRUE(x509_read_all(bytes_view(&cut), &why) == NULL && why != NULL);
        bytes_free(&cut);
    }
}

static void names_match_as_hosts_do(void)
{
    static const struct {
        const char *host, *node, *address;
        bool fits;
    } cases[] = {
        {"*.kv.example", "n1.kv.example", "10.0.0.1:1", true}, {"*.kv.example", "n1", "n1.kv.example:1", true},
        {"N1.kv.example", "n1", "n1.kv.example.:1", true},     {"N1", "n1", "", true},
        {"*.kv.example", "a.n1.kv.example", "", false},        {"*.kv.example", "kv.example", "", false},
        {"n1.kv.example", "n1", "n1.other.example:1", false},  {"n1.kv.example", "n2", "n1.kv.example:1", false},
        {"n1.kv.example", ".kv.example", "", false},           {"localhost", "LocalHost", "localhost:1", false},
    };
    struct certs_pair ca = certs_issue(CERTS_CA, "ca", NULL, 1, NULL);
    for (size_t i = 0; i < ARRAY_COUNT(cases); i++) {
        GENERAL_NAMES *hosts = GENERAL_NAMES_new();
        CU_ASSERT_TRUE(certs_add_host(hosts, cases[i].host));
        struct certs_pair node = certs_issue(CERTS_NODE, "any", hosts, 1, &ca);
        CU_ASSERT_EQUAL(x509_fits_node(node.certificate, cases[i].node, cases[i].address), cases[i].fits);
        certs_pair_free(&node);
        GENERAL_NAMES_free(hosts);
    }
    certs_pair_free(&ca);
}

/* The expected results are those of Go's VerifyHostname. */
static void wildcards_match_as_in_go(void)
{
    static const struct {
        const char *pattern, *host;
        bool matches;
    } cases[] = {
        {"*.etcd", "etcd-0.etcd", true},
        {"*.Etcd", "ETCD-0.etcd.", true},
        {"*.my_net", "my_node.my_net", true},
        {"*.etcd", "etcd", false},
        {"*.etcd", ".etcd", false},
        {"*.etcd", "a.b.etcd", false},
        {"*.etcd", "a.etcd2", false},
        {"*.etcd", "a.etcd.svc", false},
        {"*.etcd", "a+etcd", false},
        {"*", "n1", false},
        {"*.", "n1.", false},
        {"n*.kv.example", "n1.kv.example", false},
        {"*.*.etcd", "a.b.etcd", false},
        {"*.0.0.1", "10.0.0.1", false},
    };
    struct certs_pair ca = certs_issue(CERTS_CA, "ca", NULL, 1, NULL);
    for (size_t i = 0; i < ARRAY_COUNT(cases); i++) {
        GENERAL_NAMES *hosts = GENERAL_NAMES_new();
        GENERAL_NAME *name = a2i_GENERAL_NAME(NULL, NULL, NULL, GEN_DNS, cases[i].pattern, 0);
        CU_ASSERT_FATAL(name != NULL && sk_GENERAL_NAME_push(hosts, name) == 1);
        struct certs_pair node = certs_issue(CERTS_NODE, "any", hosts, 1, &ca);
        CU_ASSERT_EQUAL(x509_has_host(node.certificate, cases[i].host), cases[i].matches);
        CU_ASSERT_EQUAL(x509_fits_node(node.certificate, cases[i].host, ""), cases[i].matches);
        CU_ASSERT_EQUAL(x509_is_allowed(node.certificate, cases[i].host), cases[i].matches);
        certs_pair_free(&node);
        GENERAL_NAMES_free(hosts);
    }
    certs_pair_free(&ca);
}

SUITE("certificate forms", TEST(a_second_certificate_is_read_or_named), TEST(binary_forms_are_named),
      TEST(a_cut_file_is_refused), TEST(names_match_as_hosts_do), TEST(wildcards_match_as_in_go))
