import { join } from 'node:path'
import type { AccountSearch, FoundAccounts, LocalAccount } from '../../cloud/accounts.ts'
import { absolutePath, readClientFile, unusableAccount } from '../settings/client-files.ts'
import { SESSION_FORMAT } from './opennebula-settings.ts'

const NAME = 'opennebula'
const DEFAULT_ENDPOINT = 'http://localhost:2633/RPC2'

/** Finds the account of OpenNebula's command line, in the order of its `src/oca/ruby/opennebula/client.rb`. */
export async function findOpennebulaAccounts(search: AccountSearch): Promise<FoundAccounts> {
  const { environment, home, file } = search
  const defaultPath = join(home, '.one/one_auth')
  const configured = environment['ONE_AUTH'] ? [absolutePath(environment['ONE_AUTH'], search)] : []
  const searched = file === undefined ? ['ONE_AUTH', defaultPath] : [file]
  for (const path of file === undefined ? [...configured, defaultPath] : [file]) {
    const account = await readAccount(path, search).catch((error: unknown) =>
      file === undefined ? unusableAccount(NAME, path, error) : undefined,
    )
    if (account !== undefined) return { accounts: [account], searched }
  }
  return { accounts: [], searched }
}

async function readAccount(
  path: string,
  { environment, home, file }: AccountSearch,
): Promise<LocalAccount | undefined> {
  const text = await readClientFile(path)
  if (text === undefined || (file !== undefined && !SESSION_FORMAT.test(text.trim()))) return undefined
  const endpoint =
    environment['ONE_XMLRPC'] || (await readClientFile(join(home, '.one/one_endpoint')))?.trim() || DEFAULT_ENDPOINT
  return { name: NAME, source: path, settings: { endpoint, credentials: path, check_permissions: 'false' } }
}
