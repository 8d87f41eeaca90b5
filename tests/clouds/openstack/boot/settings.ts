import { MIRROR_ADDRESS } from '../../../image/recipe.ts'
import { VENDOR_DATA } from '../../../real-work/servers.ts'
import { configurationFiles, HYPERVISOR, SERVICE_URLS, type Sections, SIGN_IN } from '../configuration.ts'

/** Only the site's own DNS server knows this name. */
export const API_HOST = 'api.cloud.test'
/** The APIs and the DNS server share the package mirror's address. */
export const SITE_ADDRESS = MIRROR_ADDRESS
export const TUNNEL_ADDRESS = '10.255.0.1'

/** Returns a service's URL for users, with TLS. */
export function publicUrl(internalUrl: string): string {
  return internalUrl.replace('http://127.0.0.1', `https://${API_HOST}`)
}

const BEHIND_PROXY: Sections = { oslo_middleware: { enable_proxy_headers_parsing: true } }
/** Emulated guests leave the services little CPU time, so none may be taken for dead. */
const NO_HEARTBEAT: Sections = {
  oslo_messaging_rabbit: { heartbeat_timeout_threshold: 0, heartbeat_in_pthread: false },
}
const TIMEOUTS = { rpc_response_timeout: 180, report_interval: 30, service_down_time: 600 }
const METADATA_SECRET = { metadata_proxy_shared_secret: 'muster-metadata' }

const NOVA: Sections = {
  ...BEHIND_PROXY,
  ...NO_HEARTBEAT,
  DEFAULT: {
    ...TIMEOUTS,
    state_path: '/var/lib/nova',
    compute_driver: 'libvirt.LibvirtDriver',
    enabled_apis: 'osapi_compute,metadata',
    osapi_compute_listen: '127.0.0.1',
    metadata_listen: '127.0.0.1',
    metadata_workers: 1,
    vif_plugging_is_fatal: true,
    vif_plugging_timeout: 300,
    force_raw_images: false,
    cpu_allocation_ratio: 16,
    update_resources_interval: 600,
    heal_instance_info_cache_interval: 600,
  },
  api: { metadata_cache_expiration: 120, vendordata_jsonfile_path: '/etc/nova/vendor-data.json' },
  scheduler: { discover_hosts_in_cells_interval: 20 },
  libvirt: {
    virt_type: 'qemu',
    cpu_mode: 'custom',
    cpu_models: 'Nehalem',
    disk_cachemodes: 'file=unsafe',
    nfs_mount_point_base: '/run/nova-volumes',
    mem_stats_period_seconds: 0,
  },
  neutron: { service_metadata_proxy: true, ...METADATA_SECRET },
  cinder: { catalog_info: 'volumev3::internalURL' },
  quota: { instances: 10, cores: 20, ram: 51_200 },
}

const CHANGES: Readonly<Record<string, Sections>> = {
  '/etc/keystone/keystone.conf': BEHIND_PROXY,
  '/etc/glance/glance-api.conf': BEHIND_PROXY,
  '/etc/nova/nova.conf': NOVA,
  '/etc/nova/hypervisor.conf': NOVA,
  '/etc/cinder/cinder.conf': {
    ...BEHIND_PROXY,
    ...NO_HEARTBEAT,
    DEFAULT: { ...TIMEOUTS, enabled_backends: 'nfs', glance_api_servers: SERVICE_URLS.image },
    nova: { interface: 'internal' },
    nfs: {
      volume_driver: 'cinder.volume.drivers.nfs.NfsDriver',
      nas_host: 'localhost',
      nas_share_path: '/srv/volumes',
      nfs_mount_point_base: '/run/cinder-volumes',
      nas_secure_file_operations: false,
      nas_secure_file_permissions: false,
    },
  },
  '/etc/neutron/neutron.conf': {
    ...BEHIND_PROXY,
    ...NO_HEARTBEAT,
    DEFAULT: {
      host: HYPERVISOR,
      state_path: '/var/lib/neutron',
      rpc_workers: 1,
      rpc_response_timeout: 180,
      agent_down_time: 900,
      notify_nova_on_port_status_changes: true,
      notify_nova_on_port_data_changes: true,
      dhcp_agent_notification: true,
      interface_driver: 'linuxbridge',
      dnsmasq_dns_servers: SITE_ADDRESS,
      nova_metadata_host: '127.0.0.1',
      metadata_workers: 0,
      ...METADATA_SECRET,
    },
    oslo_policy: { enforce_new_defaults: false },
    nova: { ...SIGN_IN, endpoint_type: 'internal' },
    experimental: { linuxbridge: true },
    agent: { root_helper: 'env', report_interval: 120 },
  },
  '/etc/neutron/plugins/ml2/ml2_conf.ini': {
    ml2: { type_drivers: 'flat,vxlan', tenant_network_types: 'vxlan', mechanism_drivers: 'linuxbridge' },
    ml2_type_vxlan: { vni_ranges: '1:100' },
    linux_bridge: { physical_interface_mappings: 'outside:provider' },
    vxlan: { local_ip: TUNNEL_ADDRESS },
    securitygroup: { firewall_driver: 'iptables' },
  },
}

const PROXY = `global
  maxconn 500
  nbthread 1
defaults
  mode http
  timeout connect 30s
  timeout client 300s
  timeout server 300s
  log stdout format raw daemon
  option httplog
${Object.entries(SERVICE_URLS)
  .map(
    ([service, url]) => `listen ${service}
  bind ${SITE_ADDRESS}:${new URL(url).port} ssl crt /srv/api.pem
  http-request set-header X-Forwarded-Proto https
  server only ${new URL(url).host}
`,
  )
  .join('')}`

/** The configuration of the cloud that boots machines, by absolute path. */
export function bootingFiles(): Readonly<Record<string, string>> {
  return {
    ...configurationFiles(CHANGES),
    '/etc/hosts': `127.0.0.1 localhost ${HYPERVISOR}\n${SITE_ADDRESS} ${API_HOST}\n`,
    '/etc/haproxy/api.cfg': PROXY,
    '/etc/nova/vendor-data.json': JSON.stringify({ 'cloud-init': VENDOR_DATA }),
    // libvirt runs without systemd, D-Bus or cgroups.
    '/etc/libvirt/qemu.conf':
      'user="root"\ngroup="root"\nsecurity_driver="none"\nnamespaces=[]\ncgroup_controllers=[]\nremember_owner=0\n',
    '/etc/libvirt/libvirtd.conf': 'auth_unix_rw="none"\nauth_unix_ro="none"\n',
  }
}
