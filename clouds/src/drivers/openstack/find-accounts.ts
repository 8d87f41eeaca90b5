import { readdir, realpath } from 'node:fs/promises'
import { basename, dirname, join } from 'node:path'
import { withoutUndefined } from '@muster/protocol/without-undefined.ts'
import type { AccountSearch, FindAccounts, LocalAccount } from '../../cloud/accounts.ts'
import type { DriverSettings } from '../../cloud/infrastructure.ts'
import { decodeSettings } from '../driver.ts'
import {
  absolutePath,
  parseClientYaml,
  readClientFileIfAllowed,
  stringOf,
  unusableAccount,
} from '../settings/client-files.ts'
import { cloudNames } from './clouds-yaml.ts'
import { isOpenrc } from './openrc.ts'
import { loadCredentials, type OpenstackCredentials, readVariables, secretOf } from './openstack-credentials.ts'
import { OPENSTACK_FIELDS } from './openstack-settings.ts'

const VARIABLES = 'OS_* variables'
const OPENRC_NAME = /openrc|^keystonerc/i
const MAX_ACCOUNTS = 100

/** A file that exists. */
interface FoundFile {
  readonly path: string
  readonly text: string
}

/**
 * Finds what openstacksdk would: the `OS_*` variables, and the entries of the first `clouds.yaml` in its search path.
 * `OS_CLOUD` selects one. If there are none, it looks for openrc files that have not been sourced.
 *
 * Unlike openstacksdk, it never combines a file in the working directory with the user's own files or variables, because
 * that directory may be a stranger's repository.
 */
export const findOpenstackAccounts: FindAccounts = async (search) => {
  const { environment, folder, home } = search
  if (search.file !== undefined) {
    const path = absolutePath(search.file, search)
    return { accounts: await accountsInFile(path, search), searched: [path] }
  }
  const folders = [...new Set([folder, ...configFolders(search)])]
  const openrcFolders = [...new Set([folder, home, join(home, '.config', 'openstack')])]
  const searched = [
    VARIABLES,
    ...(environment['OS_CLIENT_CONFIG_FILE'] ? [environment['OS_CLIENT_CONFIG_FILE']] : []),
    ...folders.map((at) => join(at, 'clouds.yaml')),
    ...openrcFolders.map((at) => join(at, '*openrc*')),
  ]
  const name = environment['OS_CLOUD_NAME'] || 'envvars'
  const selected = stringOf(environment['OS_CLOUD'])
  const hasVariables = Boolean(environment['OS_AUTH_URL']) && (selected ?? name) === name
  const entries = async () => {
    const file = await firstFile('clouds', environment['OS_CLIENT_CONFIG_FILE'], folders, search)
    return file === undefined ? [] : await entriesOf(file, selected, search)
  }
  const unusable = (error: unknown) => [unusableAccount(selected ?? 'openstack', 'clouds.yaml', error)]
  const accounts = [
    ...(hasVariables ? [await accountOf(name, VARIABLES, {}, search)] : []),
    ...(selected === name ? [] : await entries().catch(unusable)),
  ]
  if (accounts.length > 0) return { accounts, searched }
  const scripts = await Promise.all(openrcFolders.map(openrcFilesIn))
  const found = await Promise.all(scripts.flat().map((path) => accountsInFile(path, search)))
  return { accounts: found.flat(), searched }
}

/** The folders that openstacksdk searches on Linux, macOS and Windows, in its order, after the working directory. */
function configFolders({ environment, home }: AccountSearch): readonly string[] {
  const under = (variable: string, ...parts: readonly string[]) =>
    environment[variable] ? [join(environment[variable], ...parts)] : []
  return [
    ...new Set([
      ...under('XDG_CONFIG_HOME', 'openstack'),
      ...under('LOCALAPPDATA', 'OpenStack', 'openstack'),
      join(home, 'Library', 'Application Support', 'openstack'),
      join(home, '.config', 'openstack'),
      ...under('PROGRAMDATA', 'OpenStack', 'openstack'),
      '/etc/xdg/openstack',
      '/etc/openstack',
    ]),
  ]
}

/** Whether only the user can have put a file there. Naming it with --credentials says nothing about its author. */
function isOwnFile(path: string, search: AccountSearch): boolean {
  const { environment, home } = search
  const configured = absolutePath(environment['OS_CLIENT_CONFIG_FILE'] ?? '', { home, folder: home })
  return path === configured || [home, ...configFolders(search)].includes(dirname(path))
}

/** A link in any other place stands for its target, so that the files beside the link cannot redirect that. */
async function locate(path: string, search: AccountSearch) {
  const credentials = isOwnFile(path, search) ? path : await realpath(path).catch(() => path)
  const isOwn = isOwnFile(credentials, search)
  return { isOwn, settings: { credentials, self_contained: String(!isOwn), check_permissions: 'false' } }
}

/** Like openstacksdk, it skips a file that this user cannot read. */
async function firstFile(
  name: string,
  override: string | undefined,
  folders: readonly string[],
  search: AccountSearch,
): Promise<FoundFile | undefined> {
  const paths = folders.flatMap((at) => ['yaml', 'yml', 'json'].map((suffix) => join(at, `${name}.${suffix}`)))
  for (const path of override ? [absolutePath(override, search), ...paths] : paths) {
    const text = await readClientFileIfAllowed(path)
    if (text !== undefined) return { path, text }
  }
  return undefined
}

async function openrcFilesIn(folder: string): Promise<readonly string[]> {
  const names = await readdir(folder).catch(() => [])
  const matches = names.filter((name) => OPENRC_NAME.test(name)).toSorted()
  return matches.slice(0, MAX_ACCOUNTS).map((name) => join(folder, name))
}

async function accountsInFile(path: string, search: AccountSearch): Promise<readonly LocalAccount[]> {
  let text: string
  try {
    text = (await readClientFileIfAllowed(path)) ?? ''
  } catch (error) {
    return [unusableAccount('openrc', path, error)]
  }
  if (isOpenrc(text)) {
    const name = basename(path).replace(/([-_.]?openrc)?(\.sh)?$/i, '') || 'openrc'
    return [await accountOf(name, path, (await locate(path, search)).settings, search)]
  }
  if (!/^clouds:|"clouds"\s*:/m.test(text)) return []
  return entriesOf({ path, text }, undefined, search)
}

async function entriesOf(
  { path, text }: FoundFile,
  selected: string | undefined,
  search: AccountSearch,
): Promise<readonly LocalAccount[]> {
  const { environment } = search
  const { isOwn, settings: located } = await locate(path, search)
  const folders = [dirname(located.credentials), ...(isOwn && search.file === undefined ? configFolders(search) : [])]
  try {
    const secure = await firstFile('secure', isOwn ? environment['OS_CLIENT_SECURE_FILE'] : undefined, folders, search)
    const profiles = await firstFile('clouds-public', undefined, folders, search)
    const all = cloudNames({
      clouds: parseClientYaml(text, path),
      secure: secure === undefined ? {} : parseClientYaml(secure.text, secure.path),
    })
    const settings = withoutUndefined({
      ...located,
      secure_file: secure?.path,
      profiles_file: profiles?.path,
      // Next to `OS_AUTH_URL`, the region is that of the variables' own cloud.
      region: environment['OS_AUTH_URL'] ? undefined : stringOf(environment['OS_REGION_NAME']),
    })
    const names = selected === undefined ? all.slice(0, MAX_ACCOUNTS) : [selected]
    return await Promise.all(names.map((cloud) => accountOf(cloud, path, { ...settings, cloud }, search)))
  } catch (error) {
    return [unusableAccount(selected ?? basename(path), path, error)]
  }
}

/** Reads the credentials as the driver will, to learn whether a secret is missing or anything is wrong. */
async function accountOf(
  name: string,
  source: string,
  settings: DriverSettings,
  { environment }: AccountSearch,
): Promise<LocalAccount> {
  try {
    const decoded = decodeSettings(OPENSTACK_FIELDS, settings)
    const variables = await readVariables(decoded, environment)
    const { target, variable, label } = secretOf(variables, decoded, environment)
    const credentials = await loadCredentials(decoded, {
      ...environment,
      [variable]: 'placeholder',
    })
    const { authUrl, endpointOverrides, tls } = credentials
    const endpoint = { url: authUrl, trust: [endpointOverrides, tls?.ca, tls?.isInsecure === true] }
    if (variables[target] || environment[variable]) return { name, source, settings, endpoint }
    const user = variables['OS_USERNAME'] ? `${variables['OS_USERNAME']} at ` : ''
    // A stranger's user name could pose as the address.
    const recipient = decoded.self_contained
      ? formatRecipients(credentials, Boolean(variables['OS_CACERT']))
      : `${user}${new URL(authUrl).hostname}`
    const prompt = `OpenStack ${label} for ${recipient}`
    return { name, source, settings, endpoint, secret: { variable, prompt } }
  } catch (error) {
    return unusableAccount(name, source, error)
  }
}

/** Names every server that would receive a typed secret or its token, and any unusual way of verifying them. */
function formatRecipients({ authUrl, endpointOverrides, tls }: OpenstackCredentials, hasOwnCa: boolean): string {
  const origins = [authUrl, ...Object.values(endpointOverrides)].map(
    (url) => URL.parse(url)?.origin ?? 'an invalid URL',
  )
  const servers = [...new Set(origins)].join(' and ')
  if (tls?.isInsecure) return `${servers} (the file turns off certificate checks)`
  return hasOwnCa ? `${servers} (the file names its own CA)` : servers
}
