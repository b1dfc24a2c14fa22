/* SPDX-License-Identifier: Apache-2.0 */
/* test_pacer.c: a pacer keeps its rate, and limits both a burst and a wait. */
#include "base.h"
#include "suite.h"

#include "base/pacer.h"

static void charges_below_a_microsecond_add_up(void)
{
    const struct pacer_limits limits = {.debt_us = PACER_ANY_DEBT};
    struct pacer p = {0};
    for (int i = 0; i < 4000; i++) {
        pacer_charge(&p, 1, 4000000, limits, 500);
    }
    CU_ASSERT_EQUAL(pacer_due_us(&p), 1500);
    pacer_charge(&p, UINT64_C(1) << 40, 0, limits, 500);
    CU_ASSERT_EQUAL(pacer_due_us(&p), 1500);
    pacer_charge(&p, UINT64_C(1) << 40, UINT64_C(1) << 36, limits, 500);
    CU_ASSERT_EQUAL(pacer_due_us(&p), 16001500);
}

static void credit_and_debt_are_limited(void)
{
    const struct pacer_limits limits = {.credit_us = 100, .debt_us = 1000};
    struct pacer p = {0};
    pacer_charge(&p, 30, 1000000, limits, 50); /* the clock is younger than the credit */
    CU_ASSERT_EQUAL(pacer_due_us(&p), 30);
    pacer_charge(&p, 130, 1000000, limits, 9000);
    CU_ASSERT_EQUAL(pacer_due_us(&p), 9030);
    pacer_charge(&p, 5000, 1000000, limits, 9000);
    CU_ASSERT_EQUAL(pacer_due_us(&p), 10000);
    pacer_charge(&p, 10, 1000000, limits, 10000);
    CU_ASSERT_EQUAL(pacer_due_us(&p), 10010);
}

static void a_cycle_includes_its_slice(void)
{
    CU_ASSERT_EQUAL(pacer_cycle_us(3000, 25), 12000);
    CU_ASSERT_EQUAL(pacer_cycle_us(3000, 100), 3000);
}

SUITE("pacer", TEST(charges_below_a_microsecond_add_up), TEST(credit_and_debt_are_limited),
      TEST(a_cycle_includes_its_slice))
