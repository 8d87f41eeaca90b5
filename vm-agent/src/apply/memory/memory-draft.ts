import { createHmac } from 'node:crypto'
import type { MarkLine } from '@muster/contexts/resources/text-change.ts'
import type { ContextReference } from '@muster/protocol/wire/machines.ts'
import type { Random } from '@muster/runtime/time/random.ts'
import type { KeptContents } from './kept-contents.ts'
import type { AccountTrace, MachineMemory, MadeResource } from './machine-memory.ts'

/** Letters of the mark of a line: 72 bits. */
const LINE_MARK_LENGTH = 12
const SALT_BYTES = 16

/** The memory while a context is applied: what is made comes in, what is given up goes. */
export interface MemoryDraft {
  /** The context that the machine had before. */
  readonly context: ContextReference | undefined
  /** By address, in the order in which they were made. */
  readonly resources: Map<string, MadeResource>
  /** See `MachineMemory`. */
  readonly parents: Set<string>
  /** A short keyed digest, by which a line is known again. */
  readonly markLine: MarkLine
  /** A keyed digest of any content. */
  markBytes(content: Uint8Array | string): string
  /** Keeps what was there before. @returns its name @throws {ApplyError} */
  keep(content: Uint8Array): Promise<string>
  /** Undefined: it is not there any more. @throws {ApplyError} */
  kept(name: string): Uint8Array | undefined
  /** The memory as it is now, with the context that the machine then has. */
  finish(context: ContextReference | undefined): MachineMemory
}

/** A draft that begins with what the machine remembers. */
export function createMemoryDraft(
  before: MachineMemory | undefined,
  contents: KeptContents,
  random: Random,
): MemoryDraft {
  const salt = before?.salt ?? Buffer.from(random.bytes(SALT_BYTES)).toString('hex')
  const resources = new Map(before?.resources.map((one) => [one.address, one]))
  const parents = new Set(before?.parents)
  const markBytes = (content: Uint8Array | string) => createHmac('sha256', salt).update(content).digest('hex')
  return {
    context: before?.context ?? undefined,
    resources,
    parents,
    markBytes,
    markLine: (line) => createHmac('sha256', salt).update(line).digest('base64').slice(0, LINE_MARK_LENGTH),
    async keep(content) {
      const name = markBytes(content)
      await contents.keep(name, content)
      return name
    },
    kept: (name) => contents.read(name),
    finish: (context) => ({
      version: 1,
      context: context ?? null,
      salt,
      resources: [...resources.values()],
      parents: [...parents],
    }),
  }
}

/** The account of this name if an earlier context had made it and none names it now: it is locked. */
export function lockedAccount(memory: MemoryDraft, name: string): AccountTrace | undefined {
  const traces = memory.resources.get(`user:${name}`)?.traces ?? []
  return traces.find((trace): trace is AccountTrace => trace.of === 'account' && trace.isLocked)
}
