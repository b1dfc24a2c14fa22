/* SPDX-License-Identifier: Apache-2.0 */
/* Shows that age.h and the program age read each other's files, and that damage is refused. */
#include "scratch.h"

#include "cli/backup/storage/age.h"

#define CHUNK 65536

static uint8_t plain[3 * CHUNK];
static char identity[512], recipients[256];
static struct buffer sealed, opened;
static struct problem problem;

static FILE *open_file(const char *name, const char *mode)
{
    char path[512];
    snprintf(path, sizeof(path), "%s/%s", scratch, name);
    FILE *file = fopen(path, mode);
    CU_ASSERT_PTR_NOT_NULL_FATAL(file);
    return file;
}

static void write_file(const char *name, const void *data, size_t size)
{
    FILE *file = open_file(name, "w");
    CU_ASSERT_TRUE(fwrite(data, 1, size, file) == size && fclose(file) == 0);
}

static void read_file(const char *name, struct buffer *out)
{
    FILE *file = open_file(name, "r");
    out->size = 0;
    uint8_t *room = buffer_extend(out, 2 * sizeof(plain));
    out->size = fread(room, 1, out->size, file);
    fclose(file);
}

/* Files are encrypted to the keys a and b. The file of identities has c and b. */
static void begin(void)
{
    uint64_t state = 1;
    for (size_t i = 0; i < sizeof(plain); i++) {
        plain[i] = (uint8_t)random_next(&state);
    }
    scratch_make();
    CU_ASSERT_FATAL(shell("for key in a b c; do age-keygen -o $key 2>/dev/null; done && cat c b > identity && "
                          "printf '%%s, %%s' $(age-keygen -y a) $(age-keygen -y b) > recipients"));
    read_file("recipients", &opened);
    snprintf(recipients, sizeof(recipients), "%.*s", (int)opened.size, (const char *)opened.data);
    snprintf(identity, sizeof(identity), "%s/identity", scratch);
}

static void end(void)
{
    buffer_free(&sealed);
    buffer_free(&opened);
    scratch_remove();
}

static enum err decrypt(size_t size)
{
    return age_decrypt(identity, view_of(sealed.data, size), &opened, &problem);
}

static void both_directions_at_the_borders_of_chunks(void)
{
    static const size_t sizes[] = {0, 1, CHUNK - 1, CHUNK, CHUNK + 1, 2 * CHUNK, 2 * CHUNK + 17};
    begin();
    for (size_t i = 0; i < ARRAY_COUNT(sizes); i++) {
        write_file("plain", plain, sizes[i]);
        CU_ASSERT_EQUAL(age_encrypt(recipients, view_of(plain, sizes[i]), &sealed, &problem), OK);
        write_file("ours", sealed.data, sealed.size);
        CU_ASSERT_TRUE(shell("for key in a b; do age -d -i $key ours > out && cmp out plain || exit 1; done"));
        CU_ASSERT_TRUE(shell("age -r $(age-keygen -y a) -r $(age-keygen -y b) plain > theirs"));
        read_file("theirs", &sealed);
        CU_ASSERT_EQUAL(decrypt(sealed.size), OK);
        CU_ASSERT_TRUE(view_equal(view_of(opened.data, opened.size), view_of(plain, sizes[i])));
    }
    end();
}

static void every_changed_byte_and_every_cut_is_refused(void)
{
    begin();
    CU_ASSERT_EQUAL(age_encrypt(recipients, view_of(plain, 20), &sealed, &problem), OK);
    for (size_t i = 0; i < sealed.size; i++) {
        sealed.data[i] ^= 1;
        enum err error = decrypt(sealed.size);
        CU_ASSERT_TRUE(error == ERR_CORRUPT || error == ERR_PERMISSION_DENIED);
        sealed.data[i] ^= 1;
        CU_ASSERT_EQUAL(decrypt(i), ERR_CORRUPT);
    }
    CU_ASSERT_EQUAL(age_encrypt(recipients, view_of(plain, 2 * CHUNK), &sealed, &problem), OK);
    for (size_t kept = 0; kept <= 17; kept++) { /* of the last chunk */
        CU_ASSERT_TRUE(decrypt(sealed.size - CHUNK - 16 + kept) == ERR_CORRUPT && opened.size == 0);
    }
    buffer_u8(&sealed, 0);
    CU_ASSERT_EQUAL(decrypt(sealed.size), ERR_CORRUPT);
    end();
}

static void wrong_keys_are_refused(void)
{
    begin();
    CU_ASSERT_EQUAL(age_encrypt(recipients, view_of(plain, 20), &sealed, &problem), OK);
    CU_ASSERT_TRUE(shell("cp c identity") && decrypt(sealed.size) == ERR_PERMISSION_DENIED);
    CU_ASSERT_TRUE(shell("sed '/^AGE/s/.$//' b > identity") && decrypt(sealed.size) == ERR_CONFIG);
    CU_ASSERT_PTR_NULL(strstr(problem.text, "AGE-SECRET"));
    CU_ASSERT_TRUE(shell(": > identity") && decrypt(sealed.size) == ERR_CONFIG);
    CU_ASSERT_TRUE(shell("rm identity") && decrypt(sealed.size) == ERR_CONFIG);
    identity[0] = '\0';
    CU_ASSERT_TRUE(decrypt(sealed.size) == ERR_CONFIG && strstr(problem.text, "set backup.identity_file") != NULL);

    recipients[80] = recipients[80] == 'q' ? 'p' : 'q';
    CU_ASSERT_EQUAL(age_encrypt(recipients, view_of(plain, 1), &sealed, &problem), ERR_INVALID);
    CU_ASSERT_PTR_NOT_NULL(strstr(problem.text, "key 2 of"));
    CU_ASSERT_EQUAL(age_encrypt(" ", view_of(plain, 1), &sealed, &problem), ERR_INVALID);
    end();
}

/* `command` prints a file of identities. */
static bool opens_with(const char *command)
{
    return shell("{ %s; } > identity", command) && decrypt(sealed.size) == OK;
}

static bool says(const char *words)
{
    return strstr(problem.text, words) != NULL && strstr(problem.text, "AGE-SECRET") == NULL;
}

static void keys_are_found_in_any_form_of_their_file(void)
{
    begin();
    CU_ASSERT_EQUAL(age_encrypt(recipients, view_of(plain, 20), &sealed, &problem), OK);
    CU_ASSERT_TRUE(opens_with("printf '\\357\\273\\277'; sed 's/$/\\r/' b"));
    CU_ASSERT_TRUE(opens_with("cat c; printf '\\357\\273\\277'; grep ^AGE b | tr -d '\\n'"));
    CU_ASSERT_TRUE(opens_with("sed 's/^/  /' b"));
    CU_ASSERT_TRUE(opens_with("echo AGE-PLUGIN-YUBIKEY-1QQQ; printf 'AGE-SECRET-KEY-PQ-1%05000d\\n' 0; cat b"));
    CU_ASSERT_TRUE(opens_with("openssl genpkey -algorithm ed25519; cat b"));
    end();
}

static void a_file_without_a_usable_key_names_the_cause(void)
{
    begin();
    CU_ASSERT_EQUAL(age_encrypt(recipients, view_of(plain, 20), &sealed, &problem), OK);
    CU_ASSERT_TRUE(!opens_with("iconv -t UTF-16 b") && says("identity is saved as UTF-16; save it as UTF-8"));
    CU_ASSERT_TRUE(!opens_with("iconv -t UTF-16BE b") && says("saved as UTF-16"));
    CU_ASSERT_TRUE(!opens_with("age-keygen -y b") && says("line 1 is a public key"));
    CU_ASSERT_TRUE(!opens_with("age -r $(age-keygen -y a) b") && says("age -d FILE"));
    CU_ASSERT_TRUE(!opens_with("age -a -r $(age-keygen -y a) b") && says("age -d FILE"));
    CU_ASSERT_TRUE(!opens_with("printf '\\302\\240'; grep ^AGE b") && says("no-break space"));
    CU_ASSERT_TRUE(!opens_with("cat c; sed '/^AGE/s/.$//' b") && says("line 6 is a key with a wrong"));
    CU_ASSERT_TRUE(!opens_with("cat c; echo AGE-PLUGIN-TPM-1QQQ") && says("line 4 is a key of another kind"));
    CU_ASSERT_TRUE(!opens_with("head -c 1000000 /dev/zero") && says("too large"));
    end();
}

SUITE("age", TEST(both_directions_at_the_borders_of_chunks), TEST(every_changed_byte_and_every_cut_is_refused),
      TEST(wrong_keys_are_refused), TEST(keys_are_found_in_any_form_of_their_file),
      TEST(a_file_without_a_usable_key_names_the_cause))
