/** One setting of the boot loader. */
export interface BootKey {
  /** As written in a context; case-insensitive. */
  readonly key: string
  readonly values: string
  readonly description: string
}

/** The settings that the boot loader supports. */
export const BOOT_KEYS: readonly BootKey[] = [
  {
    key: 'resize_rootfs',
    values: 'on or off',
    description: 'When off, the root partition is limited to 20 GiB. By default it uses the whole disk.',
  },
  {
    key: 'cvmfs_http_proxy',
    values: 'CernVM-FS proxy string',
    description: 'Proxies for the operating system repository.',
  },
  {
    key: 'cvmfs_pac_urls',
    values: 'URLs separated by semicolons',
    description: 'Proxy auto-config (PAC) files for finding proxies.',
  },
  {
    key: 'cvmfs_server',
    values: 'hosts separated by commas',
    description: 'Servers of the operating system repository.',
  },
  {
    key: 'cvmfs_cdn',
    values: 'hosts separated by commas, or NONE',
    description: 'Overrides the list of servers, unless set to NONE.',
  },
  { key: 'cvmfs_branch', values: 'repository name', description: 'Repository that contains the operating system.' },
  {
    key: 'cvmfs_tag',
    values: 'snapshot name',
    description: 'Repository snapshot, to pin a machine to one version.',
  },
  {
    key: 'cvmfs_wait_on_squid',
    values: 'seconds',
    description: 'Delays the boot until a proxy responds. The value is the timeout for each attempt.',
  },
  {
    key: 'cernvm_path',
    values: 'relative path, for example cvm4',
    description: 'Repository path to use as the root file system.',
  },
  {
    key: 'cernvm_inject',
    values: 'base64 of a .tar.gz',
    description: 'Files to extract once over the root file system.',
  },
  { key: 'useglideinwms', values: 'on or off', description: 'When off, pilot jobs are not detected.' },
  {
    key: 'cvm_cluster_pin',
    values: '12 characters',
    description: 'Cluster to join through the legacy pairing service.',
  },
  {
    key: 'cvm_cluster_master',
    values: 'on or off',
    description: 'Whether this machine is the master of that cluster.',
  },
  {
    key: 'cvm_service_url',
    values: 'URL prefix, or host and port',
    description: 'Address of the legacy pairing service.',
  },
  {
    key: 'use_boothd',
    values: 'on',
    description: 'Puts the root partition on the boot disk even if there is an empty second disk.',
  },
]

/** Maps misspelled keys found in published contexts to the correct ones. */
export const BOOT_KEY_ALIASES: Readonly<Record<string, string>> = { cvmfs_path: 'cernvm_path' }
