import { resolve } from 'node:path'
import type { LocalAccount } from '@muster/clouds/cloud/accounts.ts'
import { DRIVERS } from '@muster/clouds/drivers/drivers.ts'
import { readClientFile } from '@muster/clouds/drivers/settings/client-files.ts'
import { didYouMean } from '@muster/contexts/userdata/diagnostics/suggest.ts'
import { printable } from '@muster/protocol/encoding/printable.ts'
import { OWN_CLOUD } from '@muster/protocol/wire/clusters/own-machines.ts'
import { CliError } from '@muster/runtime/workstation/cli-error.ts'
import { isSshUrl } from '@muster/runtime/workstation/ssh-address.ts'
import type { CliDeps } from '../deps.ts'

/** A cloud account on this computer. */
export interface NamedAccount {
  /** Its name in definitions and at the coordinator. */
  readonly cloud: string
  readonly driver: string
  /** The kind of cloud, such as `OpenStack`. */
  readonly title: string
  readonly local: LocalAccount
}

/** The accounts of all kinds of cloud, and where each kind was searched. */
export interface AccountList {
  readonly accounts: readonly NamedAccount[]
  readonly searched: readonly string[]
}

const MAX_CLOUD_NAME_CHARS = 30

/**
 * Finds credentials where the official clients do. For `file` and `name`, see `AccountSearch`. A server's ssh URL takes the place of a file.
 */
export async function findAccounts(deps: CliDeps, file?: string, name?: string): Promise<AccountList> {
  if (file !== undefined && isSshUrl(file)) {
    const local = { name: OWN_CLOUD, source: file, settings: {} }
    return { accounts: [{ cloud: OWN_CLOUD, driver: OWN_CLOUD, title: 'Your server', local }], searched: [] }
  }
  // The drivers skip a file that is not theirs, so none of them would report one that is not text.
  if (file !== undefined) await readClientFile(file)
  const { environment } = deps
  const search = {
    environment: environment.variables,
    home: environment.home,
    folder: environment.workingFolder,
    file: file === undefined ? undefined : resolve(file),
    name,
  }
  const kinds = await Promise.all(
    [...DRIVERS].flatMap(
      ([driver, { gateway }]) =>
        gateway?.findAccounts(search).then((found) => ({ driver, title: gateway.title, ...found })) ?? [],
    ),
  )
  return {
    accounts: nameAccounts(
      kinds.flatMap(({ driver, title, accounts }) => accounts.map((local) => ({ driver, title, local }))),
    ),
    searched: kinds.flatMap(({ title, searched }) => (searched.length === 0 ? [] : `${title}: ${searched.join(', ')}`)),
  }
}

/** Gives each account a distinct name that is valid in a host name, and as close as possible to its client's. */
export function nameAccounts(accounts: readonly Omit<NamedAccount, 'cloud'>[]): readonly NamedAccount[] {
  const used = new Set<string>()
  return accounts.map((account) => {
    const own = account.local.name
      .toLowerCase()
      .replaceAll(/[^a-z0-9]+/g, '-')
      .slice(0, MAX_CLOUD_NAME_CHARS)
      .replaceAll(/^-+|-+$/g, '')
    const kind = account.driver === 'ec2' ? 'aws' : account.driver
    const base = ['', 'default', 'local', OWN_CLOUD].includes(own) ? kind : own
    let cloud = used.has(base) ? `${kind}-${base}` : base
    for (let number = 2; used.has(cloud); number += 1) cloud = `${kind}-${base}-${number}`
    used.add(cloud)
    return { ...account, cloud }
  })
}

/** Finds an account by our name or by its client's. */
export function accountNamed({ accounts }: AccountList, name: string): NamedAccount | undefined {
  return accounts.find(({ cloud }) => cloud === name) ?? accounts.find(({ local }) => local.name === name)
}

/**
 * Chooses the account with this name, or else the only usable one, or else prompts.
 *
 * @throws {CliError} no-credentials; usage - there are several, and no terminal to choose one
 */
export async function chooseAccount(deps: CliDeps, list: AccountList, name?: string): Promise<NamedAccount> {
  const { accounts } = list
  if (accounts.length === 0) throw noCredentialsError(deps, list)
  if (name !== undefined) {
    const names = accounts.map(({ cloud }) => cloud)
    const named = accountNamed(list, name)
    if (named !== undefined) return named
    // It may be in a file that cannot be read.
    const problems = accounts.flatMap(({ cloud, local }) =>
      local.problem ? `. ${cloud}: ${local.problem.message}` : [],
    )
    throw new CliError('no-credentials', `There are no credentials for a cloud named "${name}"${problems.join('')}`, {
      hint: didYouMean(name, names) ?? `This computer has ${names.join(', ')}. To read a file, use --credentials FILE.`,
    })
  }
  const usable = accounts.filter(({ local }) => local.problem === undefined)
  const [only, other] = usable.length === 0 ? accounts : usable
  return only !== undefined && other === undefined ? only : await promptForAccount(deps, accounts)
}

async function promptForAccount({ terminal, signal }: CliDeps, accounts: readonly NamedAccount[]) {
  const names = accounts.map(({ cloud }) => cloud)
  if (!terminal.isInteractive) {
    throw new CliError('usage', `This computer has credentials for several clouds: ${names.join(', ')}`, {
      hint: 'Choose one with --cloud NAME.',
    })
  }
  const lines = accounts.map(({ cloud, title, local }, index) =>
    printable(
      `  ${index + 1}. ${cloud} (${title}, from ${local.source})${local.problem ? `: ${local.problem.message}` : ''}`,
    ),
  )
  terminal.report(['This computer has credentials for several clouds:', ...lines].join('\n'), {})
  for (;;) {
    const reply = (await terminal.prompt(`Which one? [1-${accounts.length}] `, signal)).trim()
    const chosen = accounts[Number(reply) - 1] ?? accounts[names.indexOf(reply)]
    if (chosen !== undefined) return chosen
  }
}

function noCredentialsError({ terminal }: CliDeps, { searched }: AccountList): CliError {
  terminal.note(['Searched for credentials in:', ...searched.map((line) => `  ${printable(line)}`)].join('\n'))
  return new CliError('no-credentials', 'No cloud credentials were found', {
    hint: 'For OpenStack, download clouds.yaml from its dashboard into this folder. Otherwise set up the official client ("aws configure", "incus remote add"), or use --credentials FILE. Without a cloud account, "muster up --cloud ssh://HOST" runs a cluster on a machine of your own.',
    details: { searched },
  })
}
