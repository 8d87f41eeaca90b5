import { printable, shorten } from '@muster/protocol/encoding/printable.ts'
import type { QueueDeps } from './batch-system.ts'
import { OUTPUT_LIMIT, QueueError } from './queue-program.ts'

/** The commands that list a batch system's jobs. Each prints one line per job. */
export interface JobCommands {
  readonly all: readonly string[]
  /** Lists the same jobs as `all`, but prints only the name of each job's user. */
  readonly users: readonly string[]
  /** Like `all`, for one user. */
  ofUser(user: string): readonly string[]
  readonly environment?: Readonly<Record<string, string>>
}

/** A list of jobs, one per line. */
export interface JobList {
  readonly text: string
  /** One sentence for the cluster's owner about the jobs that are missing from the list. */
  readonly skipped: string | undefined
}

/** Lists jobs so that one user's jobs cannot crowd out those of the others. */
export interface JobLister {
  /** @throws {QueueError} no-queue */
  list(signal: AbortSignal): Promise<JobList>
  /** Makes the next lists alternate between users. Call it when only the start of a list could be used. */
  splitByUser(): void
}

/** How long jobs are listed per user before a single list is tried again. */
const SPLIT_MS = 600_000
/** Output limit in bytes for all users together. Each gets an equal share. */
const TOTAL_LIMIT = 4 * OUTPUT_LIMIT
/** Maximum number of users named in a message. */
const MAX_NAMED = 3
/** A user name that is safe in an argument and in a quoted expression. */
const USER_NAME = /^\w[\w.@$-]{0,127}$/

/**
 * Creates a lister that normally runs one command. If that prints too much or takes too long, it runs one command per
 * user instead, each with its own limits, and skips only what exceeds them.
 */
export function createJobLister({ clock, run }: QueueDeps, commands: JobCommands): JobLister {
  const { environment = {} } = commands
  let splitUntil = Number.NEGATIVE_INFINITY
  const splitByUser = () => {
    splitUntil = clock.monotonic() + SPLIT_MS
  }

  const read = async (argv: readonly string[], outputLimit: number, signal: AbortSignal) => {
    let isPartial = false
    const onPartial = () => {
      isPartial = true
    }
    const text = await run(argv, signal, { environment, outputLimit, onPartial })
    return { text, isPartial }
  }

  const listByUser = async (signal: AbortSignal): Promise<JobList> => {
    const names = linesOf(await run(commands.users, signal, { outputLimit: TOTAL_LIMIT }))
    const users = Map.groupBy(names, (name) => name.trim())
    const share = Math.min(OUTPUT_LIMIT, Math.floor(TOTAL_LIMIT / users.size))
    const lists: (readonly string[])[] = []
    const skipped: string[] = []
    for (const [user, { length: total }] of users) {
      const { text, isPartial } = USER_NAME.test(user)
        ? await read(commands.ofUser(user), share, signal).catch(asUnread)
        : UNREAD
      const lines = linesOf(text)
      lists.push(lines)
      if (isPartial) skipped.push(`${Math.max(1, total - lines.length)} of ${printable(shorten(user, 32))}`)
    }
    return { text: interleave(lists).join('\n'), skipped: formatSkipped(skipped) }
  }

  return {
    splitByUser,
    async list(signal) {
      if (clock.monotonic() >= splitUntil) {
        const { text, isPartial } = await read(commands.all, OUTPUT_LIMIT, signal)
        if (!isPartial) return { text, skipped: undefined }
        splitByUser()
      }
      return await listByUser(signal)
    },
  }
}

const UNREAD = { text: '', isPartial: true }

/** The batch system has just listed the users, so a failure here concerns one user, such as a deleted account. */
function asUnread(error: unknown): typeof UNREAD {
  if (error instanceof QueueError) return UNREAD
  throw error
}

function linesOf(text: string): readonly string[] {
  return text.split('\n').filter((line) => line.trim() !== '')
}

/** Takes one line from each list in turn. */
function interleave(lists: readonly (readonly string[])[]): readonly string[] {
  const numbered = lists.flatMap((lines) => lines.map((line, index) => ({ line, index })))
  return numbered.sort((one, other) => one.index - other.index).map(({ line }) => line)
}

function formatSkipped(counts: readonly string[]): string | undefined {
  if (counts.length === 0) return undefined
  const more = counts.length > MAX_NAMED ? ', and more' : ''
  return `Some jobs are not counted because their user's list is too large to read: ${counts.slice(0, MAX_NAMED).join(', ')}${more}.`
}
