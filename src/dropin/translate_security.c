/* SPDX-License-Identifier: Apache-2.0 */
/* translate_security.c: the settings of tokens and browsers. Each restriction holds in the result, or is refused. */
#include "dropin/dropin_internal.h"

#include <string.h>

#define PUBLIC_METHODS "RS256|RS384|RS512|ES256|ES384|ES512"

/* "simple", or "jwt,sign-method=RS256,priv-key=FILE,pub-key=FILE,ttl=5m" */
static void translate_token(struct dropin *d)
{
    enum { METHOD, PRIVATE_KEY, PUBLIC_KEY, TTL };
    const char *options[] = {[METHOD] = "", [PRIVATE_KEY] = "", [PUBLIC_KEY] = "", [TTL] = "5m"};
    struct setting *s = settings_get(d, "auth-token");
    const char *rest = text_after(s->value, "jwt,");
    if (setting_is_default(s)) {
        return;
    }
    bool good = rest != NULL;
    for (char *value; good && (value = dropin_next(d, &rest, ",")) != NULL;) {
        int place = usage_choice(strsep(&value, "="), "sign-method|priv-key|pub-key|ttl");
        good = place >= 0 && value != NULL;
        if (good) {
            options[place] = value;
        }
    }
    const char *key = options[options[PRIVATE_KEY][0] != '\0' ? PRIVATE_KEY : PUBLIC_KEY];
    /* A public key must never become the secret of HS256. */
    const char *methods = options[PRIVATE_KEY][0] != '\0' ? PUBLIC_METHODS "|HS256|HS384|HS512" : PUBLIC_METHODS;
    if (!good || key[0] == '\0' || usage_choice(options[METHOD], methods) < 0) {
        dropin_refuse(
            d, s->source,
            "expected simple, or jwt,sign-method=RS256|ES256|HS256,priv-key=FILE with an optional ttl=TIME; "
            "for RS256 and ES256, pub-key=FILE is enough to check tokens. The methods also exist with 384 and 512");
    }
    output_text(d, "auth.token", s, options[METHOD]);
    output_text(d, "auth.jwt_key", s, dropin_absolute(d, key));
    output_number(d, "auth.token_ttl_s", s, translate_duration_ms(d, s, options[TTL]) / 1000);
}

/* Without these flags holdfast's defaults stay, which are stricter than etcd's. */
static void translate_browsers(struct dropin *d)
{
    struct setting *origins = settings_get(d, "cors"), *hosts = settings_get(d, "host-whitelist");
    if (origins->given) {
        output_text(d, origins->flag->text, origins, origins->value);
    }
    if (hosts->given) {
        output_text(d, "web.hosts", hosts, hosts->value);
        output_set(d, "web.hosts_only", hosts, "true");
    }
}

void translate_security(struct dropin *d)
{
    translate_token(d);
    translate_browsers(d);
    output_set(d, "auth.metrics", NULL, "false"); /* etcd has no flag that closes them */
}
