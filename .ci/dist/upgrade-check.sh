# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=sh
# upgrade-check.sh: defines check_upgrade, which the deb, the rpm and the tarball's installer call before they replace a file.
# rpm expands macros in this text, so it must not contain a percent sign.

# check_upgrade INSTALLED [NEW]: fails with a message if a node of this machine would not start after the upgrade. Both
# arguments are paths of holdfastd. A package has no NEW, because it is not unpacked yet.
check_upgrade() (
    installed=$1
    new=${2:-}
    cd / || exit

    # Prints the variables that systemd gives to $unit. Later ones win.
    unit_variables() {
        systemctl show --property Environment --value "$unit" 2>/dev/null | tr ' ' '\n'
        for file in /etc/holdfast/environment $(systemctl show --property EnvironmentFiles --value "$unit" 2>/dev/null); do
            [ ! -f "$file" ] || { cat "$file" && echo; }
        done
    }

    # shellcheck disable=SC2046  # one word for each variable
    as_unit() { env -i PATH="$PATH" $(unit_variables | tr -d " \t\r\"'" | grep '^HOLDFAST_[A-Z_]*=') "$@"; }

    # setting GROUP.KEY: its value in $settings.
    setting() {
        echo "$settings" | awk -v wanted="$1" '
            /^[a-z_]+ = [{(]$/ { group = $1 "." }
            /^[})];$/ { group = "" }
            group $1 == wanted { sub(/^[^=]*= "?/, ""); sub(/"?;$/, ""); print }'
    }

    # Prints those addresses of a listen setting that other machines can reach.
    public_addresses() {
        for address in $(setting "$1" | tr , ' '); do
            case $address in unix://* | unixs://*) continue ;; esac
            host=$(echo "$address" | sed -E 's|^http://||; s/:[0-9]+$//; s/[][]//g')
            { getent ahosts "$host" || echo "$host"; } | grep -qvE '^(127\.[0-9.]+|::1)( |$)' && echo "$address"
        done
    }

    # is_required WORD FILE: as in the configuration, an empty word means "require" if the file is set.
    is_required() { [ "$(setting "$1")" = require ] || { [ -z "$(setting "$1")" ] && [ -n "$(setting "$2")" ]; }; }

    # Only a running node can say that `auth enable` protects it.
    has_authentication() {
        [ -n "$(setting auth.root_password_file)" ] ||
            as_unit "$(dirname "$installed")/holdfastctl" --node-config "$config" auth status 2>/dev/null |
            grep -qx 'Authentication Status: true'
    }

    # The rule of src/node/process/exposure.c, for a configuration as holdfast 0.5 prints it.
    is_open() {
        as_unit env | grep -qxE 'HOLDFAST_INSECURE=(1|true)' && return 1
        if ! is_required peer_tls.mode peer_tls.cert_file || [ "$(setting peer_tls.verify)" = false ]; then
            public_addresses listen_peer | grep -q . && return 0
        fi
        unverified=.
        if is_required client_tls.mode client_tls.cert_file && is_required client_tls.client_certificates client_tls.ca_file; then
            unverified=^http://
        fi
        public_addresses listen_client | grep -q "$unverified" && ! has_authentication
    }

    refuse_open() {
        echo "$config lets other machines use the node without credentials, so the new version would not start." >&2
        echo "To keep it open, run this and upgrade again. The old version ignores the variable, so a rollback still works:" >&2
        echo "    echo HOLDFAST_INSECURE=1 >>/etc/holdfast/environment" >&2
        echo "If only 'auth enable' protects the client port, start the node and install holdfastctl, so that this check sees it." >&2
        echo "To secure the cluster instead, see \"Enabling TLS on a running cluster\" in security.md." >&2
        exit 1
    }

    refuse_start() {
        echo "The new version rejects this node: $*" >&2
        exit 1
    }

    check_without_new_version() {
        if [ -z "$settings" ] && systemctl --quiet is-active "$unit" 2>/dev/null && ! grep -qE '^[^#]*insecure *= *true' "$config"; then
            echo "$config cannot be checked, because the installed version rejects it. Add new settings after the upgrade." >&2
            exit 1
        fi
        if as_unit env | grep ^HOLDFAST_INSECURE= | grep -qvxE '.*=(|0|1|true|false)'; then
            refuse_start "HOLDFAST_INSECURE is malformed; expected 1 or 0."
        fi
        if setting auth.token | grep -q ^HS && grep -qsE 'BEGIN .*(PUBLIC KEY|CERTIFICATE)' "$(setting auth.jwt_key)"; then
            refuse_start "$config uses a public key as the secret of auth.jwt_key."
        fi
        ! is_open || refuse_open
    }

    # A stopped node that cannot start today either is no reason to stop the upgrade.
    check_node() {
        settings=$(as_unit "$installed" --print-config -c "$config" 2>/dev/null)
        if [ -z "$new" ] && [ -z "$(setting insecure)" ]; then
            check_without_new_version
        elif ! answer=$(as_unit "${new:-$installed}" --check-config "$config" 2>&1); then
            case $answer in *HOLDFAST_INSECURE=1*) refuse_open ;; esac
            if systemctl --quiet is-active "$unit" 2>/dev/null || as_unit "$installed" --check-config "$config" >/dev/null 2>&1; then
                refuse_start "$answer"
            fi
        fi
    }

    set +e
    [ -x "$installed" ] || exit 0
    for config in /etc/holdfast/*.conf; do
        unit=holdfastd@$(basename "$config" .conf).service
        if [ "$config" = /etc/holdfast/holdfast.conf ]; then
            unit=holdfastd.service
        elif ! systemctl --quiet is-enabled "$unit" 2>/dev/null && ! systemctl --quiet is-active "$unit" 2>/dev/null; then
            continue
        fi
        check_node
    done
    exit 0
)
