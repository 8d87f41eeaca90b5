/** An INI file: sections with their keys. */
export type Sections = Readonly<Record<string, Readonly<Record<string, string | number | boolean>>>>

export const ADMIN_PASSWORD = 'muster-admin'
/** The service account that all services share. */
export const SERVICE_USER = { name: 'services', password: 'muster-services', project: 'services' }
export const REGION = 'RegionOne'

/** Service endpoints: the standard OpenStack ports, in an isolated network. */
export const SERVICE_URLS = {
  identity: 'http://127.0.0.1:5000/v3',
  image: 'http://127.0.0.1:9292',
  placement: 'http://127.0.0.1:8778',
  compute: 'http://127.0.0.1:8774/v2.1',
  network: 'http://127.0.0.1:9696',
  volume: 'http://127.0.0.1:8776/v3',
} as const

/** Host name of the one hypervisor. Neutron binds ports for it because of a row that `set-up.sh` writes. */
export const HYPERVISOR = 'fake1'
const TRANSPORT = 'rabbit://guest:guest@127.0.0.1:5672/'

/** How a service signs in at keystone. */
export const SIGN_IN = {
  auth_type: 'password',
  auth_url: SERVICE_URLS.identity,
  username: SERVICE_USER.name,
  password: SERVICE_USER.password,
  project_name: SERVICE_USER.project,
  user_domain_id: 'default',
  project_domain_id: 'default',
  region_name: REGION,
}
const TOKENS = { keystone_authtoken: { ...SIGN_IN, www_authenticate_uri: SERVICE_URLS.identity } }
const database = (name: string) => ({
  connection: `mysql+pymysql://root@localhost/${name}?unix_socket=/run/mysqld/mysqld.sock&charset=utf8`,
  max_pool_size: 5,
})

/** The default in newer releases. Without it, the `reader` role could still create machines. */
const STRICT = { oslo_policy: { enforce_new_defaults: true } }

const NOVA: Sections = {
  DEFAULT: {
    host: HYPERVISOR,
    my_ip: '127.0.0.1',
    transport_url: TRANSPORT,
    compute_driver: 'fake.FakeDriver',
    enabled_apis: 'osapi_compute',
    osapi_compute_workers: 1,
    vif_plugging_is_fatal: false,
    vif_plugging_timeout: 0,
    report_interval: 2,
  },
  api: { auth_strategy: 'keystone' },
  ...STRICT,
  conductor: { workers: 1 },
  scheduler: { workers: 1, discover_hosts_in_cells_interval: 2 },
  oslo_concurrency: { lock_path: '/run/lock/nova' },
  glance: { api_servers: SERVICE_URLS.image },
  placement: SIGN_IN,
  neutron: SIGN_IN,
  cinder: { catalog_info: 'volumev3::publicURL' },
  service_user: { ...SIGN_IN, send_service_user_token: true },
  quota: { instances: -1, cores: -1, ram: -1 },
  vnc: { enabled: false },
  ...TOKENS,
}

const FILES: Readonly<Record<string, Sections>> = {
  '/etc/mysql/mariadb.conf.d/90-muster.cnf': {
    // Durability does not matter here.
    mysqld: {
      user: 'root',
      'skip-networking': true,
      innodb_flush_log_at_trx_commit: 0,
      innodb_flush_method: 'nosync',
      innodb_buffer_pool_size: '64M',
      max_connections: 200,
    },
  },
  '/etc/keystone/keystone.conf': {
    database: database('keystone'),
    token: { provider: 'fernet' },
    // Otherwise validating tokens takes half of the cloud's CPU time.
    cache: { enabled: true, backend: 'oslo_cache.dict' },
    // The minimum for bcrypt.
    identity: { password_hash_rounds: 4 },
  },
  '/etc/glance/glance-api.conf': {
    DEFAULT: { bind_host: '127.0.0.1', workers: 0, enabled_backends: 'disk:file' },
    glance_store: { default_backend: 'disk' },
    disk: { filesystem_store_datadir: '/var/lib/glance/images' },
    database: database('glance'),
    paste_deploy: { flavor: 'keystone', config_file: '/usr/share/glance-common/glance-api-paste.ini' },
    ...TOKENS,
  },
  '/etc/placement/placement.conf': {
    placement_database: database('placement'),
    api: { auth_strategy: 'keystone' },
    ...TOKENS,
  },
  '/etc/nova/nova.conf': { ...NOVA, api_database: database('nova_api'), database: database('nova') },
  // A hypervisor must not know the databases.
  '/etc/nova/hypervisor.conf': NOVA,
  '/etc/cinder/cinder.conf': {
    DEFAULT: {
      host: HYPERVISOR,
      my_ip: '127.0.0.1',
      transport_url: TRANSPORT,
      auth_strategy: 'keystone',
      enabled_backends: 'fake',
      state_path: '/var/lib/cinder',
      report_interval: 2,
      periodic_fuzzy_delay: 0,
    },
    // Cinder's own test driver, which stores nothing.
    fake: {
      volume_driver: 'cinder.tests.fake_driver.FakeLoggingVolumeDriver',
      target_helper: 'fake',
      lvm_type: 'default',
    },
    database: database('cinder'),
    oslo_concurrency: { lock_path: '/tmp' },
    nova: SIGN_IN,
    // Nova proves with its service token that it may remove attachments.
    keystone_authtoken: { ...TOKENS.keystone_authtoken, service_token_roles: 'admin' },
  },
  '/etc/neutron/neutron.conf': {
    DEFAULT: {
      bind_host: '127.0.0.1',
      api_workers: 1,
      rpc_workers: 0,
      rpc_state_report_workers: 0,
      core_plugin: 'ml2',
      service_plugins: 'router',
      auth_strategy: 'keystone',
      transport_url: TRANSPORT,
      notify_nova_on_port_status_changes: false,
      notify_nova_on_port_data_changes: false,
      // There are no agents to respond.
      dhcp_agent_notification: false,
    },
    database: database('neutron'),
    oslo_concurrency: { lock_path: '/run/lock/neutron' },
    ...STRICT,
    ...TOKENS,
  },
  '/etc/neutron/plugins/ml2/ml2_conf.ini': {
    ml2: {
      type_drivers: 'flat,local',
      tenant_network_types: 'local',
      mechanism_drivers: 'openvswitch',
      extension_drivers: 'port_security',
    },
    ml2_type_flat: { flat_networks: '*' },
  },
}

const memberUnless = (role: string) => `role:admin or (role:member and project_id:%(project_id)s and not role:${role})`

/** Restrictions that some sites have. Each applies to the users with its role, so that one cloud can play them all. */
const POLICIES = {
  neutron: {
    // Nova creates ports with the user's token too, but names the server.
    create_port: `${memberUnless('no-ports')} or (role:member and field:ports:device_id=~.)`,
    create_router: memberUnless('no-routers'),
    create_security_group: memberUnless('no-groups'),
  },
  keystone: { 'identity:create_application_credential': 'user_id:%(user_id)s and not role:no-credentials' },
}

/**
 * The configuration of all services, by absolute path.
 *
 * @param changes - keys to add or replace in each file
 */
export function configurationFiles(changes: Readonly<Record<string, Sections>> = {}): Readonly<Record<string, string>> {
  return Object.fromEntries([
    ...Object.entries(FILES).map(([path, sections]) => [path, iniOf(sections, changes[path])]),
    ...Object.entries(POLICIES).map(([name, rules]) => [`/etc/${name}/policy.d/90-muster.yaml`, JSON.stringify(rules)]),
  ])
}

function iniOf(sections: Sections, changes: Sections = {}): string {
  return Object.keys({ ...sections, ...changes })
    .map((name) => {
      const values = { ...sections[name], ...changes[name] }
      const lines = Object.entries(values).map(([key, value]) => `${key} = ${value}\n`)
      return `[${name}]\n${lines.join('')}`
    })
    .join('\n')
}
