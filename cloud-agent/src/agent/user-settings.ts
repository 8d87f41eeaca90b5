import { readBudget } from '@muster/clusters/costs/read-budget.ts'
import { MAX_CLOUD_USERS } from '@muster/protocol/wire/cloud-agents.ts'
import type { Price } from '@muster/protocol/wire/clouds.ts'
import {
  type ConfigOf,
  type Field,
  type FieldDecoder,
  type Fields,
  integer,
  sectionFields,
  sectionValues,
  valueIn,
} from '@muster/runtime/config/config.ts'
import type { Allowance } from '../places/limits.ts'

/** An account, or a group as one, that may use the cloud of somebody else. */
export interface AllowedAccount {
  /** Name or id; `OWNER/NAME` or `PROVIDER:NAME` of a group. */
  readonly account: string
  /** Of the account, when the owner has signed it beside the name. */
  readonly id?: string | undefined
  /** On the list of the owner; the others stand in the file of this agent. */
  readonly isSigned?: true
  readonly allowance: Allowance
}

const amount = (maximum: number): Field<number | undefined> => ({ decode: integer(0, maximum), default: undefined })

/** `200 EUR`: an amount with its currency. */
const budget: FieldDecoder<Price> = (value) => {
  const price = readBudget(value)
  return price === undefined ? { problem: 'must be an amount with its currency, such as 200 EUR' } : { value: price }
}

/** A name, an id, `OWNER/NAME` of a group, or `PROVIDER:NAME`. */
const USER =
  /^([a-z][a-z0-9._-]{1,39}(\/[a-z0-9][a-z0-9._-]{0,62})?|acc_[0-9a-z]{26}|[a-z0-9][a-z0-9_-]*:[^\],\r\n]{1,300})$/

/** Keys that limit what machines take: at the top for all of them, in `[user.NAME]` for those of one account. */
export const ALLOWANCE_FIELDS = {
  max_machines: amount(100_000),
  max_cpus: amount(10_000_000),
  max_memory_mib: amount(2 ** 40),
  launches_per_minute: { decode: integer(1, 10_000), default: undefined } as Field<number | undefined>,
  max_money_per_month: { decode: budget, default: undefined } as Field<Price | undefined>,
} as const

/** `alice, alice/pool, cern:atlas, acc_01jd…`: names and ids of accounts, and names of groups. */
export const accounts: FieldDecoder<readonly string[]> = (value) => {
  const found = accountsIn(value)
  const isRight = found.every((account) => USER.test(account))
  if (!isRight)
    return {
      problem: 'must be accounts, groups (OWNER/NAME) or groups of identity providers (PROVIDER:NAME), with commas',
    }
  return found.length <= MAX_CLOUD_USERS ? { value: found } : { problem: `must be at most ${MAX_CLOUD_USERS} accounts` }
}

/** Fields of the sections `[user.NAME]`: one for each account that the file lets use the cloud. */
export function userFields(content: string): Fields {
  return Object.fromEntries(
    accountsIn(valueIn(content, 'users') ?? '').flatMap((account) =>
      Object.entries(sectionFields(`user.${account}`, ALLOWANCE_FIELDS)),
    ),
  )
}

/** The accounts with their limits. @param file - what was decoded with `userFields` */
export function allowedAccounts(
  users: readonly string[],
  file: Readonly<Record<string, unknown>>,
): readonly AllowedAccount[] {
  return users.map((account) => {
    return { account, allowance: toAllowance(sectionValues(`user.${account}`, ALLOWANCE_FIELDS, file)) }
  })
}

/** The limits that were decoded with `ALLOWANCE_FIELDS`. */
export function toAllowance(file: ConfigOf<typeof ALLOWANCE_FIELDS>): Allowance {
  return {
    machines: file.max_machines,
    cpus: file.max_cpus,
    memoryMiB: file.max_memory_mib,
    launchesPerMinute: file.launches_per_minute,
    moneyPerMonth: file.max_money_per_month,
  }
}

function accountsIn(value: string): readonly string[] {
  return [...new Set(value.split(',').map((account) => account.trim()))].filter((account) => account !== '')
}
