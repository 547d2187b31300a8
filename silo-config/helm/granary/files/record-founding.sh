#!/bin/sh
# Waits until a member is ready, and then records in the ConfigMap NAME-founded that the cluster exists.
#
#   NAMESPACE, NAME    the StatefulSet
set -eu

# As process 1 of its container, the shell would ignore this signal.
trap 'exit 143' TERM

credentials=/etc/granary/api
case "$KUBERNETES_SERVICE_HOST" in
  *:*) server="[$KUBERNETES_SERVICE_HOST]" ;;
  *) server="$KUBERNETES_SERVICE_HOST" ;;
esac

# Calls the Kubernetes API: call PATH [CURL_OPTION...]
# The token is read each time, because the kubelet renews it. It goes through a pipe, because other processes can read a command line.
call() {
  url="https://$server:$KUBERNETES_SERVICE_PORT/$1"
  shift
  printf 'Authorization: Bearer %s' "$(cat "$credentials/token")" |
    curl --silent --show-error --fail --globoff --noproxy '*' --max-time 30 --cacert "$credentials/ca.crt" --header @- "$@" "$url"
}

has_ready_member() {
  case "$(call "apis/apps/v1/namespaces/$NAMESPACE/statefulsets/$NAME?pretty=false")" in
    *'"readyReplicas":'[1-9]*) return 0 ;;
    *) return 1 ;;
  esac
}

record() {
  call "api/v1/namespaces/$NAMESPACE/configmaps/$NAME-founded" --request PATCH --output /dev/null \
    --header 'Content-Type: application/merge-patch+json' --data '{"data":{"ETCD_INITIAL_CLUSTER_STATE":"existing"}}'
}

echo "Waiting for a ready member of $NAME."
until has_ready_member; do sleep 2; done
until record; do sleep 2; done
echo "The cluster exists. From now on, a member with an empty volume only joins it."
