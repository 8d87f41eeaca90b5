/*
 * Slurm's limits on what runs at the same time, as its page "Resource Limits" describes them. A job shows such a limit
 * as its reason only once other jobs have reached it. By then, workers would have been launched for all of them.
 */

/**
 * Amounts by resource: `jobs`, any of Slurm's trackable resources (TRES) such as `cpu`, `billing` or `gres/gpu:a100`, and
 * the keys of `toRunMinutes`. Memory is in MiB.
 */
export type Amounts = Readonly<Record<string, number>>
type Limit = Amounts

/** Parses a list such as `cpu=2,billing=4`. It skips values that are not numbers, and ignores units. */
export function parseAmounts(text: string): Amounts {
  return Object.fromEntries(Array.from(text.matchAll(/([^,=]+)=(\d+)/g), ([, name, amount]) => [name, Number(amount)]))
}

/** Multiplies amounts by a duration, for the limits whose names contain `RunMins`. */
export function toRunMinutes(amounts: Amounts, minutes: number): Amounts {
  return Object.fromEntries(Object.entries(amounts).map(([name, amount]) => [`${name} minutes`, amount * minutes]))
}

interface Association {
  readonly account: string
  /** The association of its account or, for an account, of that account's parent. */
  readonly parent: string | undefined
  /** For it and all below it together. */
  readonly group: Limit
  readonly perUser: Limit
}

type Qos = Readonly<Record<'group' | 'perAccount' | 'perUser', Limit>>

/** The associations by ID, and the QOS by name. */
export interface UserLimits {
  readonly associations: ReadonlyMap<string, Association>
  readonly qos: ReadonlyMap<string, Qos>
}

export const NO_USER_LIMITS: UserLimits = { associations: new Map(), qos: new Map() }

/** Bounds the walk up the tree of accounts. */
const MAX_DEPTH = 32

/** Parses the output of `scontrol --oneliner show assoc_mgr flags=assoc,qos`. */
export function parseUserLimits(text: string): UserLimits {
  const lines = [...text.matchAll(/^ClusterName=\S* Account=(.*?) UserName=(\S*) .*? ID=(\d+) .*/gm)]
  const accountIds = new Map(lines.filter(([, , user]) => user === '').map(([, account, , id]) => [account, id]))
  const associations = lines.map(([line, account = '', user, id = '']): [string, Association] => {
    const parent = user === '' ? / ParentAccount=[^=]*\((\d+)\)/.exec(line)?.[1] : accountIds.get(account)
    return [id, { account, parent, group: parseLimit(line, 'Grp'), perUser: parseLimit(line, 'Max') }]
  })
  const qos = Array.from(text.matchAll(/^QOS=(.*?)\(\d+\) .*/gm), ([line, name = '']): [string, Qos] => [
    name,
    {
      group: parseLimit(line, 'Grp'),
      perAccount: parseLimit(line, 'Max', 'PA'),
      perUser: parseLimit(line, 'Max', 'PU'),
    },
  ])
  return { associations: new Map(associations), qos: new Map(qos) }
}

/** Reads a pair such as `GrpJobs=9(0)` and `GrpTRES=cpu=5(0),mem=N(0)`, where N stands for no limit. */
function parseLimit(line: string, prefix: string, suffix = ''): Limit {
  const field = (name: string) => new RegExp(`\\b${prefix}${name}${suffix}=(\\S*)`).exec(line)?.[1] ?? ''
  // What running jobs take of these shrinks with time, so Slurm's own figure counts. With a suffix, it is only one user's.
  const minutesLeft = field('TRESRunMins').replaceAll(/(\d+)\((\d+)\)/g, (_, limit: string, used: string) =>
    suffix === '' ? `${Math.max(0, Number(limit) - Number(used))}` : limit,
  )
  return { ...parseAmounts(`jobs=${field('Jobs')},${field('TRES')}`), ...toRunMinutes(parseAmounts(minutesLeft), 1) }
}

/** Whose limits a job counts against. */
export interface Submitter {
  readonly user: string
  readonly association: string
  /** Its partition's QOS, then its own. */
  readonly qos: readonly string[]
}

/** Adds up jobs against their limits. */
export interface LimitTracker {
  /** How many more jobs of this size could run; infinite without a limit. */
  remaining(submitter: Submitter, size: Amounts): number
  add(submitter: Submitter, size: Amounts, count: number): void
}

/** Creates a tracker that starts without any jobs. */
export function createLimitTracker(limits: UserLimits): LimitTracker {
  const used = new Map<string, number>()
  const cache = new Map<string, readonly Counter[]>()
  const countersOf = (submitter: Submitter) => {
    const key = JSON.stringify(submitter)
    const counters = cache.get(key) ?? listCounters(limits, submitter)
    cache.set(key, counters)
    return counters
  }
  return {
    remaining(submitter, size) {
      const counts = countersOf(submitter).flatMap(({ name, resource, limit, isOverridden }) => {
        const amount = size[resource] ?? 0
        return amount === 0 || isOverridden ? [] : (limit - (used.get(name) ?? 0)) / amount
      })
      // Shares of a node are fractions, whose sum may be slightly off.
      return Math.max(0, Math.floor(Math.min(...counts) + 1e-6))
    },
    add(submitter, size, count) {
      for (const { name, resource } of countersOf(submitter))
        used.set(name, (used.get(name) ?? 0) + count * (size[resource] ?? 0))
    },
  }
}

interface Counter {
  readonly name: string
  readonly resource: string
  readonly limit: number
  /** A QOS takes precedence over a later QOS and over the associations, for the same kind of limit. */
  readonly isOverridden: boolean
}

function listCounters(limits: UserLimits, { user, association, qos }: Submitter): readonly Counter[] {
  const counters: Counter[] = []
  const setByQos = new Set<string>()
  const add = (source: 'qos' | 'association', kind: keyof Qos, owner: string, amounts: Limit = {}) => {
    for (const [resource, limit] of Object.entries(amounts)) {
      const type = `${kind} ${resource}`
      counters.push({ name: `${source} ${owner} ${type}`, resource, limit, isOverridden: setByQos.has(type) })
      if (source === 'qos') setByQos.add(type)
    }
  }
  const own = limits.associations.get(association)
  for (const name of new Set(qos)) {
    const { group, perAccount, perUser } = limits.qos.get(name) ?? {}
    add('qos', 'group', name, group)
    add('qos', 'perAccount', `${name} ${own?.account}`, perAccount)
    add('qos', 'perUser', `${name} ${user}`, perUser)
  }
  add('association', 'perUser', association, own?.perUser)
  let id: string | undefined = association
  for (let depth = 0; id !== undefined && depth < MAX_DEPTH; depth += 1) {
    add('association', 'group', id, limits.associations.get(id)?.group)
    id = limits.associations.get(id)?.parent
  }
  return counters
}
