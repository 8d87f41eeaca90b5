/** The user-data as the cloud gave it. `instance` is a link that cloud-init makes. */
export const RAW_FILE = '/var/lib/cloud/instance/user-data.txt'
/** The cloud-configs of the user-data, as cloud-init has merged them at boot. */
export const MERGED_FILE = '/var/lib/cloud/instance/cloud-config.txt'
