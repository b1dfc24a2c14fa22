/* SPDX-License-Identifier: Apache-2.0 */
/* Shows what an archive can still restore after weeks of copies and removals, and that its names are read strictly. retention.h. */
#include "suite.h"

#include "cli/backup/retention.h"

#define HOUR_MS  INT64_C(3600000)
#define START_MS (INT64_C(2900) * 7 * 24 * HOUR_MS)

static const struct config_backup usual = {.keep_hourly = 24, .keep_daily = 7, .keep_weekly = 4};

static struct point at_hour(int64_t hour)
{
    return (struct point){.revision = 10 * hour + 1, .stamp = START_MS + hour * HOUR_MS};
}

static void add_copy(struct catalog *c, int64_t hour)
{
    struct archive_file f = {.from = at_hour(hour), .until = at_hour(hour), .begun_ms = at_hour(hour).stamp};
    catalog_add(c, &f, 1);
    f.part = 1;
    f.last = true;
    catalog_add(c, &f, 1);
}

static void prune(struct catalog *c)
{
    catalog_link(c);
    bool *keeps = retention_keeps(c, &usual);
    size_t count = 0;
    for (size_t i = 0; i < c->count; i++) {
        c->entries[count] = c->entries[i];
        count += keeps[i];
    }
    c->count = count;
    mem_free(keeps);
    catalog_link(c);
}

static void a_week_of_seconds_and_four_weekly_copies_stay(void)
{
    const int64_t last = 6 * 7 * 24 - 1, hole = last - 50;
    struct catalog c = {0};
    struct span *spans = NULL;
    struct problem problem;
    for (int64_t hour = 0; hour <= last; hour++) {
        if (hour > 0 && hour != hole) {
            catalog_add(&c, &(struct archive_file){.from = at_hour(hour - 1), .until = at_hour(hour)}, 1);
        }
        add_copy(&c, hour);
        prune(&c);
    }
    const int64_t wanted[][2] = {{336, 336}, {504, 504}, {672, 672}, {840, hole - 1}, {hole, last}};
    size_t count = catalog_spans(&c, &spans);
    CU_ASSERT_EQUAL(count, ARRAY_COUNT(wanted));
    for (size_t i = 0; i < count && i < ARRAY_COUNT(wanted); i++) {
        CU_ASSERT(point_equal(spans[i].from, at_hour(wanted[i][0])));
        CU_ASSERT(point_equal(spans[i].until, at_hour(wanted[i][1])));
    }
    CU_ASSERT_PTR_NOT_NULL(catalog_find(&c, (struct target){.stamp = at_hour(900).stamp + 5000}, &problem));
    CU_ASSERT_PTR_NULL(catalog_find(&c, (struct target){.stamp = at_hour(hole).stamp - 5000}, &problem));
    CU_ASSERT_EQUAL(retention_horizon(&c, &usual), at_hour(840).stamp);
    mem_free(spans);
    catalog_free(&c);
}

/* Two services have continued from hour 1, and the full copy is on the dead end. */
static void changes_keep_the_files_that_lead_to_them(void)
{
    const int64_t last = 10 * 24;
    struct catalog c = {0};
    add_copy(&c, 0);
    catalog_add(&c, &(struct archive_file){.from = at_hour(0), .until = at_hour(1)}, 1);
    catalog_add(&c, &(struct archive_file){.from = at_hour(1), .until = at_hour(last + 1)}, 1);
    for (int64_t hour = 2; hour <= last; hour++) {
        add_copy(&c, hour);
    }
    catalog_add(&c, &(struct archive_file){.from = at_hour(last), .until = at_hour(last + 2)}, 1);
    prune(&c);
    const struct listed *e = catalog_ending_at(&c, at_hour(last + 1));
    CU_ASSERT(e != NULL && point_equal(listed_base(e)->file.until, at_hour(0)));
    catalog_free(&c);
}

static void only_the_last_unfinished_copy_stays(void)
{
    struct catalog c = {0};
    add_copy(&c, 0);
    for (int64_t hour = 1; hour <= 3; hour++) {
        catalog_add(&c, &(struct archive_file){.from = at_hour(hour), .until = at_hour(hour), .begun_ms = 1}, 1);
    }
    prune(&c);
    CU_ASSERT(c.count == 3 && point_equal(catalog_end(&c), at_hour(3)));
    catalog_free(&c);
}

static void a_name_that_is_cut_is_no_file_of_the_archive(void)
{
    struct archive_file f = {.folder = archive_folder_of("a b", 7), .from = at_hour(1), .until = at_hour(2)}, read;
    struct archive_name name = archive_file_name(&f);
    CU_ASSERT(archive_file_parse(name.text, &read) && point_equal(read.until, f.until));
    for (size_t size = view_of_text(name.text).size; size > 0; size--) {
        name.text[size - 1] = '\0';
        CU_ASSERT_FALSE(archive_file_parse(name.text, &read));
    }
}

SUITE("retention", TEST(a_week_of_seconds_and_four_weekly_copies_stay), TEST(changes_keep_the_files_that_lead_to_them),
      TEST(only_the_last_unfinished_copy_stays), TEST(a_name_that_is_cut_is_no_file_of_the_archive))
