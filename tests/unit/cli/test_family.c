/* SPDX-License-Identifier: Apache-2.0 */
/* Shows which cluster and which point a restore takes, and what a service finds, from the names in an archive. family.h, survey.h. */
#include "scratch.h"

#include "cli/backup/survey.h"

#include <string.h>

#define START_MS INT64_C(1800000000000)
#define MONTH_S  (30 * 86400)
#define SKIP     FAMILY_SKIP_MIN

static struct config_backup settings;
static struct bucket *bucket;
static struct family family;
static struct problem problem;

static struct point at(int64_t revision, int64_t time_s)
{
    return (struct point){revision, START_MS + time_s * 1000};
}

static void begin(void)
{
    scratch_make();
    (void)snprintf(settings.to, sizeof(settings.to), "%s", scratch);
    CU_ASSERT_EQUAL_FATAL(bucket_open(&settings, &bucket, &problem), OK);
}

static void end(void)
{
    family_free(&family);
    bucket_close(&bucket);
    scratch_remove();
}

static void store(struct archive_name name)
{
    CU_ASSERT_EQUAL(bucket_put(bucket, name.text, view_of("", 0), &problem), OK);
    family_free(&family);
    CU_ASSERT_EQUAL(family_read(bucket, "prod", &family, &problem), OK);
}

static void add_changes(uint64_t id, struct point from, struct point until)
{
    store(archive_file_name(
        &(struct archive_file){.folder = archive_folder_of("prod", id), .from = from, .until = until}));
}

/* A full copy, and one file of changes. */
static void add_cluster(uint64_t id, struct point from, struct point until)
{
    store(archive_file_name(&(struct archive_file){
        .folder = archive_folder_of("prod", id), .from = from, .until = from, .begun_ms = 1, .last = true}));
    add_changes(id, from, until);
}

static void add_origin(uint64_t id, uint64_t origin_id, struct point origin_end)
{
    const struct archive_folder folder = archive_folder_of("prod", id);
    store(archive_origin_name(&folder, &(struct archive_origin){origin_id, origin_end.revision, origin_end.stamp}));
}

/* 0: there are several. */
static uint64_t head(void)
{
    struct relative *r = NULL;
    return family_head(&family, &r, &problem) == OK ? r->folder.cluster_id : 0;
}

/* The cluster that has a point for the request. 0: it is refused. */
static uint64_t chosen(uint64_t head_id, int64_t revision, int64_t time_s)
{
    const struct restore_request request = {revision, time_s != 0 ? at(0, time_s).stamp : 0, at(0, 1000).stamp, true};
    struct choice choice;
    if (family_choose(&family, family_member(&family, head_id), request, &choice, &problem) != OK ||
        catalog_find(&choice.cluster->catalog, choice.target, &problem) == NULL) {
        return 0;
    }
    return choice.cluster->folder.cluster_id;
}

static struct survey survey(uint64_t id, struct archive_origin origin, struct point chain_end)
{
    struct survey out;
    const struct survey_order order = {archive_folder_of("prod", id), origin, chain_end, chain_end};
    CU_ASSERT_EQUAL(survey_archive(bucket, &order, &out, &problem), OK);
    family_free(&family);
    CU_ASSERT_EQUAL(family_read(bucket, "prod", &family, &problem), OK);
    return out;
}

static void a_successor_wins_whatever_the_clocks_say(void)
{
    begin();
    add_cluster(9, at(1, MONTH_S), at(5, MONTH_S + 10));
    add_cluster(2, at(SKIP + 5, 100), at(SKIP + 9, 110));
    CU_ASSERT_EQUAL(head(), 0);
    add_origin(2, 9, at(5, MONTH_S + 10));
    CU_ASSERT_EQUAL(head(), 2);
    CU_ASSERT_EQUAL(chosen(2, 0, 0), 2);
    CU_ASSERT_EQUAL(chosen(2, 0, 105), 2);
    CU_ASSERT_EQUAL(chosen(2, 3, 0), 9);
    end();
}

static void unrelated_clusters_are_named_and_their_services_warn(void)
{
    begin();
    add_cluster(1, at(1, 10), at(5, 20));
    CU_ASSERT_STRING_EQUAL(survey(1, (struct archive_origin){0}, at(5, 20)).warning, "");
    add_cluster(2, at(1, 30), at(5, 40));
    CU_ASSERT_EQUAL(head(), 0);
    CU_ASSERT(strstr(problem.text, "--cluster-id 0000000000000001") &&
              strstr(problem.text, "--cluster-id 0000000000000002"));
    CU_ASSERT_EQUAL(chosen(2, 0, 15), 0);
    CU_ASSERT_PTR_NOT_NULL(strstr(survey(1, (struct archive_origin){0}, at(5, 20)).warning, "prod-0000000000000002/"));
    end();
}

static void an_origin_that_goes_on_is_a_head_again(void)
{
    begin();
    add_cluster(1, at(1, 10), at(5, 20));
    add_cluster(2, at(SKIP + 5, 100), at(SKIP + 9, 110));
    add_origin(2, 1, at(5, 20));
    CU_ASSERT(survey(1, (struct archive_origin){0}, at(5, 20)).floor_stamp > at(5, 20).stamp);
    add_changes(1, at(5, 20), at(9, 200));
    CU_ASSERT_EQUAL(head(), 0);
    CU_ASSERT_EQUAL(chosen(2, 0, 15), 1);
    CU_ASSERT_EQUAL(chosen(2, 0, 50), 0);
    CU_ASSERT_EQUAL(chosen(2, 7, 0), 0);
    CU_ASSERT_EQUAL(chosen(1, 0, 50), 1);
    end();
}

/* Revisions 4 and 5 of the recovered cluster are not those of the old one. */
static void a_recovered_cluster_records_where_the_old_archive_ends(void)
{
    begin();
    add_cluster(1, at(1, 10), at(8, 20));
    CU_ASSERT_STRING_EQUAL(survey(2, (struct archive_origin){.cluster_id = 1, .revision = 3}, at(6, 30)).warning, "");
    CU_ASSERT_EQUAL(head(), 2);
    CU_ASSERT_EQUAL(chosen(2, 0, 0), 1);
    add_cluster(2, at(6, 30), at(7, 40));
    CU_ASSERT_EQUAL(chosen(2, 3, 0), 1);
    CU_ASSERT_EQUAL(chosen(2, 5, 0), 0);
    CU_ASSERT_EQUAL(chosen(2, 8, 0), 0);
    end();
}

static void restores_of_holdfast_0_3_show_in_the_revisions(void)
{
    begin();
    add_cluster(3, at(1, 10), at(5, 20));
    add_cluster(2, at(SKIP + 5, 30), at(SKIP + 9, 40));
    add_cluster(1, at(2 * SKIP + 9, 50), at(2 * SKIP + 10, 60));
    CU_ASSERT_EQUAL(head(), 1);
    CU_ASSERT_EQUAL(chosen(1, 0, 35), 2);
    CU_ASSERT_EQUAL(chosen(1, 0, 15), 3);
    add_changes(2, at(SKIP + 9, 40), at(SKIP + 9, 55));
    CU_ASSERT_EQUAL(head(), 0);
    end();
}

static void a_copy_of_a_folder_does_no_harm(void)
{
    begin();
    add_cluster(1, at(1, 10), at(5, 20));
    CU_ASSERT(shell("cp -r prod-0000000000000001 old-0000000000000001"));
    add_changes(1, at(5, 20), at(7, 30));
    family_free(&family);
    CU_ASSERT_EQUAL(family_read(bucket, "", &family, &problem), OK);
    CU_ASSERT(family.count == 1 && family.clusters[0].catalog.count == 3);
    end();
}

static void origins_in_a_circle_do_not_hang(void)
{
    begin();
    add_cluster(1, at(1, 10), at(5, 20));
    add_cluster(2, at(1, 30), at(5, 40));
    add_origin(1, 2, at(5, 40));
    add_origin(2, 1, at(5, 20));
    add_origin(3, 3, at(5, 20));
    CU_ASSERT_EQUAL(head(), 0);
    CU_ASSERT_EQUAL(chosen(2, 0, 5), 0);
    end();
}

static void a_time_near_a_jump_is_refused_with_revisions(void)
{
    const struct point ahead = {7, stamp_next(at(5, 20).stamp, at(0, MONTH_S).stamp, JUMP_FORWARD)};
    const struct point back = {9, stamp_next(ahead.stamp, at(0, 30).stamp, JUMP_BACK)};
    begin();
    add_cluster(1, at(1, 10), at(5, 20));
    add_changes(1, at(5, 20), ahead);
    add_changes(1, ahead, back);
    add_changes(1, back, (struct point){12, back.stamp + 10000});
    CU_ASSERT_EQUAL(chosen(1, 0, 25), 0);
    CU_ASSERT(strstr(problem.text, "revision 5 of") && strstr(problem.text, "revision 9 of"));
    CU_ASSERT_EQUAL(chosen(1, 0, 35), 1);
    CU_ASSERT_EQUAL(chosen(1, 7, 0), 1);
    end();
}

/* A service has died before it could report its file. The next one has continued from the same point. */
static void a_file_across_a_jump_has_no_time_inside(void)
{
    begin();
    add_cluster(1, at(1, 10), at(5, 20));
    add_changes(1, at(5, 20), at(8, 30));
    add_changes(1, at(5, 20), (struct point){9, stamp_next(at(5, 20).stamp, at(0, 90).stamp, JUMP_FORWARD)});
    const struct listed *e =
        catalog_find(&family.clusters[0].catalog, (struct target){.stamp = at(0, 25).stamp}, &problem);
    CU_ASSERT(e != NULL && point_equal(e->file.until, at(8, 30)));
    end();
}

static void a_full_copy_is_never_taken_for_an_earlier_time(void)
{
    const struct point copy = {5, at(0, 10).stamp + 300};
    begin();
    add_cluster(1, copy, at(6, 20));
    CU_ASSERT_EQUAL(chosen(1, 0, 10), 0);
    CU_ASSERT_PTR_NOT_NULL(strstr(problem.text, "(--rev 5)"));
    end();
}

static void a_survey_finds_the_true_end_of_a_report_of_0_3(void)
{
    begin();
    add_cluster(1, at(1, 10), at(5, 20));
    CU_ASSERT(point_equal(survey(1, (struct archive_origin){0}, at(5, 20)).copy, at(1, 10)));
    CU_ASSERT(point_equal(survey(1, (struct archive_origin){0}, at(8, 20)).true_end, at(5, 20)));
    const struct survey lacking = survey(1, (struct archive_origin){0}, at(8, 25));
    CU_ASSERT(lacking.copy.stamp == 0 && lacking.true_end.stamp == 0);
    end();
}

static void a_standby_notices_another_archive(void)
{
    const struct archive_folder folder = archive_folder_of("prod", 1);
    begin();
    CU_ASSERT_EQUAL(survey_access(bucket, &folder, false, &problem), OK);
    CU_ASSERT_EQUAL(survey_access(bucket, &folder, true, &problem), ERR_NOT_FOUND);
    add_cluster(1, at(1, 10), at(5, 20));
    CU_ASSERT_EQUAL(survey_access(bucket, &folder, true, &problem), OK);
    end();
}

SUITE("family", TEST(a_successor_wins_whatever_the_clocks_say),
      TEST(unrelated_clusters_are_named_and_their_services_warn), TEST(an_origin_that_goes_on_is_a_head_again),
      TEST(a_recovered_cluster_records_where_the_old_archive_ends),
      TEST(restores_of_holdfast_0_3_show_in_the_revisions), TEST(a_copy_of_a_folder_does_no_harm),
      TEST(origins_in_a_circle_do_not_hang), TEST(a_time_near_a_jump_is_refused_with_revisions),
      TEST(a_file_across_a_jump_has_no_time_inside), TEST(a_full_copy_is_never_taken_for_an_earlier_time),
      TEST(a_survey_finds_the_true_end_of_a_report_of_0_3), TEST(a_standby_notices_another_archive))
