#!/bin/sh
# Keeps the members of the control plane in step with the pods of its StatefulSet. usage: member.sh start|leave
#
# A pod cannot tell an update from a scale-down. So the first $FOUNDERS pods always stay members, and each further one leaves whenever
# it stops, and joins as a learner whenever it starts. A pod that has lost its volume replaces its old member in the same way.
set -eu

stateful_set=${ETCD_NAME%-*}
peer_url() { echo "http://$1.$stateful_set:2380"; }
own=$(peer_url "$ETCD_NAME")

is_founder() { [ "${ETCD_NAME##*-}" -lt "$FOUNDERS" ]; }
has_data() { [ -e "$ETCD_DATA_DIR/identity" ]; }
ctl() { apus ctl --endpoints "$APUS_ENDPOINTS,http://$stateful_set:2379" --dial-timeout 2s --command-timeout 3s "$@"; }

# Sets $row to "ID, status, name, peer URL, client URL, is learner", or to nothing if this pod is no member.
look() {
    members=$(ctl member list) || return
    row=$(echo "$members" | grep -F ", $own, " || :)
}

remove() { look && { [ -z "$row" ] || ctl member remove "${row%%,*}"; }; }

found() {
    cluster=
    for ordinal in $(seq 0 $((FOUNDERS - 1))); do
        cluster=$cluster,$stateful_set-$ordinal=$(peer_url "$stateful_set-$ordinal")
    done
    export ETCD_INITIAL_CLUSTER="${cluster#,}"
}

join() {
    # The cluster takes one learner at a time.
    until remove && rm -rf "$ETCD_DATA_DIR" && added=$(ctl member add "$ETCD_NAME" --learner --peer-urls "$own"); do sleep 1; done
    ETCD_INITIAL_CLUSTER=$(echo "$added" | sed -n 's/^ETCD_INITIAL_CLUSTER="\(.*\)"$/\1/p')
    export ETCD_INITIAL_CLUSTER ETCD_INITIAL_CLUSTER_STATE=existing
}

promote() {
    until look && [ -n "$row" ] && { [ "${row##* }" = false ] || ctl member promote "${row%%,*}"; }; do sleep 1; done
}

case $1 in
start)
    trap exit TERM
    if has_data; then
        # Without an answer it starts as it is: the cluster may need its vote.
        if ! is_founder && look && [ -z "$row" ]; then join; fi
    elif is_founder && { ! look || [ "${row#*"$own"}" = ", , false" ]; }; then
        found
    else
        join
    fi
    promote &
    exec apus server --initial-advertise-peer-urls "$own" --advertise-client-urls "${own%:*}:2379"
    ;;
leave)
    end=$(($(date +%s) + 40))
    until is_founder || remove; do
        [ "$(date +%s)" -lt $end ] || { echo "$ETCD_NAME is still a member: use apus ctl member remove" >&2 && exit 1; }
        sleep 1
    done
    ;;
esac
