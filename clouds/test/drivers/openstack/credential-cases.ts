/** Credentials as users have them, and what must be sent to Keystone for them. `$KEYSTONE` stands for its URL. */
export interface CredentialCase {
  readonly title: string
  readonly files?: Readonly<Record<string, string>>
  readonly variables?: Readonly<Record<string, string>>
  /** A file in the working directory that users of the official client must source first. */
  readonly openrc?: string
  /** What the user types at the prompt. */
  readonly typed?: string
  /** The `auth` of the last request for a token. */
  readonly auth: unknown
  readonly region?: string
  readonly interface?: string
}

const ADA = { name: 'ada', domain: { name: 'Default' } }
const password = (secret: string, project?: object, user: object = ADA) => ({
  identity: { methods: ['password'], password: { user: { ...user, password: secret } } },
  ...(project === undefined ? {} : { scope: { project } }),
})
const application = (credential: object) => ({
  identity: { methods: ['application_credential'], application_credential: { ...credential, secret: 'hush' } },
})
const token = (id: string) => ({ identity: { methods: ['token'], token: { id } }, scope: { project: { id: '77aa' } } })
const entry = (name: string, auth: string, rest = '') =>
  `  ${name}: {auth: {auth_url: "$KEYSTONE/v3", ${auth}}, ${rest}}\n`
const lab = (auth: string, rest = '') => `clouds:\n${entry('lab', auth, rest)}`
const USER = 'username: ada, user_domain_name: Default'
const LOGIN = `${USER}, project_id: 77aa`
const YAML = '.config/openstack/clouds.yaml'
const USUAL = password('hush', { id: '77aa' })
const VARIABLES = {
  OS_AUTH_URL: '$KEYSTONE',
  OS_USERNAME: 'ada',
  OS_USER_DOMAIN_NAME: 'Default',
  OS_PROJECT_ID: '77aa',
}

export const CREDENTIAL_CASES: readonly CredentialCase[] = [
  {
    title: "Horizon's application credential, without /v3",
    files: {
      'work/clouds.yaml': `clouds:
  openstack:
    auth:
      auth_url: $KEYSTONE
      application_credential_id: "0a1b"
      application_credential_secret: "hush"
    region_name: "Two"
    interface: "public"
    identity_api_version: 3
    auth_type: "v3applicationcredential"`,
      [YAML]: lab(`${LOGIN}, password: shadowed`),
    },
    auth: application({ id: '0a1b' }),
    region: 'Two',
  },
  {
    title: 'an application credential by name, in XDG_CONFIG_HOME',
    files: {
      'xdg/openstack/clouds.yml': lab(
        `${USER}, application_credential_name: ci, application_credential_secret: hush`,
        'auth_type: v3applicationcredential, region_name: One',
      ),
    },
    variables: { XDG_CONFIG_HOME: '$HOME_FOLDER/xdg' },
    auth: application({ name: 'ci', user: ADA }),
  },
  {
    title: 'secure.yaml, clouds-public.yaml and OS_CLOUD',
    files: {
      [YAML]: `clouds:\n${entry('other', 'token: x')}  lab: {profile: campus, auth: {username: ada, project_id: 77aa}}`,
      '.config/openstack/secure.yaml': 'clouds: {lab: {auth: {password: hush}}}',
      '.config/openstack/clouds-public.yaml':
        'public-clouds: {campus: {auth: {auth_url: "$KEYSTONE/v3/", user_domain_name: Default}, regions: [Two, One]}}',
    },
    variables: { OS_CLOUD: 'lab' },
    auth: USUAL,
    region: 'Two',
  },
  {
    title: 'JSON in OS_CLIENT_CONFIG_FILE, with dashes, a tenant and one domain',
    files: {
      'a.json': JSON.stringify({
        clouds: {
          lab: {
            auth: {
              auth_url: '$KEYSTONE',
              username: 'ada',
              password: 'hush',
              'tenant-name': 'hep',
              domain_name: 'Default',
            },
            region_name: 'One',
            endpoint_type: 'internal',
          },
        },
      }),
    },
    variables: { OS_CLIENT_CONFIG_FILE: '$HOME_FOLDER/a.json' },
    auth: password('hush', { name: 'hep', domain: { name: 'Default' } }),
    interface: 'internal',
  },
  {
    title: 'YAML anchors, and values for a region',
    files: {
      [YAML]: `base: &base {auth_url: "$KEYSTONE", ${LOGIN}}
clouds:
  lab:
    auth: {<<: *base, password: hush}
    regions: [{name: Two, values: {interface: internal}}, One]`,
    },
    auth: USUAL,
    region: 'Two',
    interface: 'internal',
  },
  {
    title: "Horizon's clouds.yaml, which has no password",
    files: { [YAML]: lab(LOGIN, 'region_name: One') },
    typed: 'hush',
    auth: USUAL,
  },
  {
    title: "a user ID and the user's default project",
    files: { [YAML]: lab('user_id: u1, password: hush', 'region_name: One') },
    auth: password('hush', undefined, { id: 'u1' }),
  },
  {
    title: 'a trust',
    files: { [YAML]: lab(`${USER}, password: hush, trust_id: t1`, 'region_name: One') },
    auth: { ...password('hush'), scope: { 'OS-TRUST:trust': { id: 't1' } } },
  },
  { title: 'variables', variables: { ...VARIABLES, OS_PASSWORD: 'hush', OS_REGION_NAME: 'One' }, auth: USUAL },
  {
    title: 'a token',
    files: { [YAML]: lab('token: hush, project_id: 77aa', 'auth_type: token, region_name: One') },
    auth: token('hush'),
  },
  {
    title: "EGI's access token",
    files: {
      [YAML]: lab(
        'identity_provider: egi.eu, protocol: openid, access_token: hush, project_id: 77aa',
        'auth_type: v3oidcaccesstoken, region_name: One',
      ),
    },
    auth: token('federated'),
  },
  {
    title: "Horizon's openrc, which prompts",
    openrc: `#!/usr/bin/env bash
# export OS_USERNAME=commented
export OS_AUTH_URL=$KEYSTONE
export OS_PROJECT_ID=77aa
export OS_PROJECT_NAME="hep"
export OS_USER_DOMAIN_NAME="Default"
if [ -z "$OS_USER_DOMAIN_NAME" ]; then unset OS_USER_DOMAIN_NAME; fi
unset OS_TENANT_ID
export OS_USERNAME="ada"
echo "Password for $OS_USERNAME: "
read -sr OS_PASSWORD_INPUT
export OS_PASSWORD=$OS_PASSWORD_INPUT
export OS_REGION_NAME="One"
export OS_INTERFACE=public`,
    typed: 'hush',
    auth: USUAL,
  },
  {
    title: "OVH's openrc, with a tenant and defaults",
    openrc: `export OS_AUTH_URL=$KEYSTONE/v3/
export OS_USER_DOMAIN_NAME=\${OS_USER_DOMAIN_NAME:-"Default"}
export OS_PROJECT_DOMAIN_NAME=\${OS_PROJECT_DOMAIN_NAME:-"Default"}
export OS_TENANT_NAME="0123456789"
export OS_USERNAME=ada OS_REGION_NAME=Two # a comment
export OS_PASSWORD='hush $x'\\''#'"\\"\\$\\n"`,
    auth: password('hush $x\'#"$\\n', { name: '0123456789', domain: { name: 'Default' } }),
    region: 'Two',
  },
]
