# shellcheck shell=bash disable=SC2154
# --data s3://…, which goes straight to the worker's disk. It is a part of job.sh.

# While the disk is fuller than this, data that no job uses is deleted before a download.
MAX_DISK_PERCENT=60

# `buckets` has three entries for each: its path in the job's folder, BUCKET/KEY, and an ID.
download_buckets() {
  local at folder target in_use
  for ((at = 0; at < ${#buckets[@]}; at += 3)); do
    folder=$cache/data/s3-${buckets[at + 2]}
    # The lock lasts as long as the job.
    mkdir -p "$folder" && exec {in_use}<>"$folder/in-use" && flock --shared "$in_use" || return
    [[ -s $folder/synced/${run##*/} ]] || sync_bucket "${buckets[at + 1]}" "$folder" || return
    target=$(<"$folder/synced/${run##*/}")
    [[ ${buckets[at]} -ef $target ]] || ln -sfT -- "$target" "${buckets[at]}" || return
  done
}

# sync_bucket BUCKET/KEY FOLDER: once for each run and worker. Unchanged objects are not transferred again.
sync_bucket() (
  synced=$2/synced/${run##*/} target=$2/content
  exec 8>"$2/lock" && flock 8 || exit
  [[ ! -s $synced ]] || exit 0
  [[ ! -e $run/setup-failed ]] || exit 1
  software_mirrors
  rclone=$(tool rclone) || exit
  for old in "$cache"/data/s3-*; do
    (($(df --output=pcent "$cache" | tr -cd 0-9) > MAX_DISK_PERCENT)) || break
    (flock --nonblock 7 && remove "$old/synced" "$old/content") 7<>"$old/in-use"
  done

  export RCLONE_CONFIG=/dev/null RCLONE_RETRIES=2 RCLONE_LOW_LEVEL_RETRIES=3 RCLONE_CONTIMEOUT=20s
  export RCLONE_S3_ENDPOINT=${AWS_ENDPOINT_URL_S3:-$AWS_ENDPOINT_URL} RCLONE_S3_REGION=${AWS_REGION:-$AWS_DEFAULT_REGION} RCLONE_S3_PROVIDER=AWS
  [[ -z $RCLONE_S3_ENDPOINT ]] || RCLONE_S3_PROVIDER=Other
  # Without credentials, the bucket must be public.
  [[ -z $AWS_ACCESS_KEY_ID && ! -e ~/.aws/credentials ]] || export RCLONE_S3_ENV_AUTH=true
  echo "Downloading s3://$1 to $HOSTNAME"
  mkdir -p "$target" "$2/synced" && find "$target" -type d -exec chmod u+w {} + || exit
  if ! kind=$("$rclone" lsjson --stat ":s3:$1") ||
    ! "$rclone" sync --stats=10s --stats-one-line --stats-log-level=NOTICE --log-format=nolevel ":s3:$1" "$target"; then
    echo "Cannot download s3://$1. A private bucket needs --secret AWS_ACCESS_KEY_ID --secret AWS_SECRET_ACCESS_KEY, and one outside AWS needs --env AWS_ENDPOINT_URL."
    exit 1
  fi
  chmod -R a-w "$target"
  [[ -n $(find "$target" -type f -print -quit) ]] || { echo "There are no objects at s3://$1. Check the name." && exit 1; }
  [[ $kind != *'"IsDir": false'* ]] || target+=/${1##*/}
  write_line "$synced" "$target"
)
