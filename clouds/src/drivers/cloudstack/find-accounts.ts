import { join } from 'node:path'
import type { AccountSearch, FoundAccounts, LocalAccount } from '../../cloud/accounts.ts'
import { absolutePath, readClientFile, unusableAccount } from '../settings/client-files.ts'
import { parseProfiles } from '../settings/credentials-file.ts'

const DEFAULT_NAME = 'cloudstack'
const VARIABLES = ['CLOUDSTACK_ENDPOINT', 'CLOUDSTACK_KEY', 'CLOUDSTACK_SECRET']
const NO_KEYS = {
  message: 'The profile has no API keys, and signing in with a password is not supported',
  hint: 'Generate keys for your user in the CloudStack UI, and add them to the profile.',
}

/** Finds the profiles of CloudMonkey (`cmk`), and the variables and profiles of the `cs` client, which Ansible uses too. */
export async function findCloudstackAccounts(search: AccountSearch): Promise<FoundAccounts> {
  const { environment, home, folder, file } = search
  if (file !== undefined) return { accounts: await readProfiles(file, search).catch(() => []), searched: [file] }
  const paths = new Set([
    ...(environment['CLOUDSTACK_CONFIG'] ? [absolutePath(environment['CLOUDSTACK_CONFIG'], search)] : []),
    join(folder, 'cloudstack.ini'),
    join(home, '.cloudstack.ini'),
    join(home, '.cmk/config'),
  ])
  const searched = [...VARIABLES, ...paths]
  if (VARIABLES.every((name) => environment[name])) {
    const settings = {
      endpoint: environment['CLOUDSTACK_ENDPOINT'] ?? '',
      ...caOf(environment['CLOUDSTACK_VERIFY'], search),
    }
    return { accounts: [{ name: DEFAULT_NAME, source: VARIABLES.join(', '), settings }], searched }
  }
  const found = await Promise.all(
    Array.from(paths, (path) =>
      readProfiles(path, search).catch((error: unknown) => unusableAccount(DEFAULT_NAME, path, error)),
    ),
  )
  const selected = environment['CLOUDSTACK_REGION']
  return { accounts: found.flat().filter(({ name }) => !selected || name === selected), searched }
}

async function readProfiles(path: string, search: AccountSearch): Promise<LocalAccount[]> {
  return [...parseProfiles((await readClientFile(path)) ?? '')].flatMap(([profile, keys]) => {
    const endpoint = keys.get('url') ?? keys.get('endpoint')
    if (endpoint === undefined || profile === '') return []
    const settings = {
      endpoint,
      credentials: path,
      profile,
      check_permissions: 'false',
      ...caOf(keys.get('verify'), search),
    }
    return {
      name: profile,
      source: path,
      settings,
      problem: keys.has('apikey') || keys.has('key') ? undefined : NO_KEYS,
    }
  })
}

/** `verify` is a boolean, or the path of a CA bundle. */
function caOf(verify: string | undefined, search: AccountSearch) {
  return !verify || /^(true|false|yes|no|on|off|0|1)$/i.test(verify)
    ? {}
    : { certificates: absolutePath(verify, search) }
}
