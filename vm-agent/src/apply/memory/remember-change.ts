import { describeResource } from '@muster/contexts/resources/describe.ts'
import { addressOf, type Resource } from '@muster/contexts/resources/resource.ts'
import { compareTexts, takeOut } from '@muster/contexts/resources/text-change.ts'
import type { Mutation } from '../entry.ts'
import type { Performed } from '../handlers/handler.ts'
import type { Machine } from '../machine.ts'
import type { EffectTrace, EntryTrace, LinesTrace, MadeResource, Trace } from './machine-memory.ts'
import type { MemoryDraft } from './memory-draft.ts'
import { recognize } from './recognize.ts'
import { rememberAccount } from './remember-account.ts'

/** Larger contents that a context replaces are not kept: the first apply would fill the disk. */
const MAX_KEPT_BYTES = 8 * 1024 * 1024
/** Files with lines of several owners are read up to this size, as their handlers read them. */
const MAX_LINES_BYTES = 4 * 1024 * 1024

type Perform = (machine: Machine) => Promise<Performed | undefined>

/** Makes the change of a resource, and remembers what it takes to give the resource up. */
export async function performRemembered(
  resource: Resource,
  machine: Machine,
  perform: Perform,
): Promise<Performed | undefined> {
  const { memory } = machine
  const known = memory.resources.get(addressOf(resource))
  const traces: Trace[] = known?.kind === resource.kind ? [...known.traces] : []
  const performed = await performWatched(resource, machine, { perform, traces })
  memory.resources.set(addressOf(resource), { ...titleOf(resource, memory), traces })
  return performed
}

function performWatched(
  resource: Resource,
  machine: Machine,
  { perform, traces }: { perform: Perform; traces: Trace[] },
) {
  switch (resource.kind) {
    case 'command':
    case 'script':
      return perform(machine)
    case 'user':
    case 'group':
    case 'password':
      return rememberAccount(resource, machine, { perform, traces })
    default:
      return perform(watched(resource, machine, traces))
  }
}

/** Remembers how the present context names a resource that an earlier one had made, when nothing of it changes. */
export function rememberName(resource: Resource, memory: MemoryDraft): undefined {
  const known = memory.resources.get(addressOf(resource))
  if (known?.kind === resource.kind)
    memory.resources.set(known.address, { ...titleOf(resource, memory), traces: known.traces })
}

/** Notes how everything that this plan names was left, once all of it is done. */
export async function rememberResult(resources: readonly Resource[], machine: Machine): Promise<void> {
  for (const resource of resources) {
    const known = machine.memory.resources.get(addressOf(resource))
    if (known?.traces.some(({ of }) => of === 'entry') !== true) continue
    const traces: Trace[] = []
    for (const trace of known.traces)
      traces.push(trace.of === 'entry' ? { ...trace, after: await recognize(machine, trace.path, known.kind) } : trace)
    machine.memory.resources.set(known.address, { ...known, traces })
  }
}

/** Tells two wishes for one address from each other, where that matters for what the earlier one has left. */
export function wishOf(resource: Resource, memory: MemoryDraft): string {
  switch (resource.kind) {
    case 'edit':
      return memory.markBytes(JSON.stringify(resource.edits))
    case 'script':
      return memory.markBytes(resource.digest)
    case 'command':
      return memory.markBytes(JSON.stringify(resource.argv))
    default:
      return ''
  }
}

/** The content of a file without the lines that an earlier context has put there by other edits. */
export function withoutEarlierLines(
  resource: Extract<Resource, { kind: 'edit' }>,
  { memory }: Machine,
  { path, content }: { readonly path: string; readonly content: Uint8Array },
): Uint8Array {
  const known = memory.resources.get(addressOf(resource))
  if (known?.kind !== 'edit' || known.wish === wishOf(resource, memory)) return content
  return bytesOf(withoutLines(textOf(content), known.traces, path, memory))
}

function titleOf(resource: Resource, memory: MemoryDraft): Omit<MadeResource, 'traces'> {
  const [address, summary] = [addressOf(resource), describeResource(resource)]
  return { address, kind: resource.kind, summary, wish: wishOf(resource, memory) }
}

/** The machine for one resource: what is changed through it is noted in `traces` before. */
function watched(resource: Resource, machine: Machine, traces: Trace[]): Machine {
  let running: string[][] = []
  return {
    ...machine,
    async change(mutations) {
      for (const [index, mutation] of mutations.entries()) {
        const isNamed = resource.kind === 'directory' && index === mutations.length - 1
        if (mutation.do === 'directory' && !isNamed) machine.memory.parents.add(mutation.path)
        else if (isOfLines(resource)) await noteLines(machine, mutation, traces)
        else await noteEntry(machine, mutation, traces)
      }
      await machine.change(mutations)
    },
    async effect(effect, work) {
      running = []
      const result = await machine.effect(effect, work)
      noteEffect({ ...effect, done: running }, traces)
      return result
    },
    runTool(call) {
      running.push([...call.argv])
      return machine.runTool(call)
    },
  }
}

function isOfLines({ kind }: Resource): boolean {
  return kind === 'edit' || kind === 'ssh-key' || kind === 'hostname' || kind === 'sysctl'
}

async function noteEntry(machine: Machine, { path, do: what }: Mutation, traces: Trace[]): Promise<void> {
  const index = traces.findIndex((trace) => trace.of === 'entry' && trace.path === path)
  const known = traces[index]
  const isKnown = known?.of === 'entry'
  const { present, bytes } = await lookAt(machine, path, what !== 'attributes')
  const mustKeep = present?.type === 'file' && what !== 'attributes'
  if (isKnown && (known.content !== null || known.before?.type !== 'file' || !mustKeep)) return
  const content = !mustKeep ? null : bytes === undefined ? 'too-large' : await machine.memory.keep(bytes)
  if (isKnown) {
    traces[index] = { ...known, content }
    return
  }
  const before: EntryTrace['before'] = present === undefined || present.type === 'other' ? null : present
  traces.push({ of: 'entry', path, before, content, after: '' })
}

/**
 * The entry at a path, with the content of a file unless it is too large: owner and content are of the same file, even when
 * others exchange it. What may be anybody's counts as nothing, so that it is not brought back as if it had been here.
 */
async function lookAt(machine: Machine, path: string, withContent: boolean) {
  const seen = await machine.tree.entry(path)
  if (seen?.type !== 'file') return { present: seen }
  if (seen.isForeign) return {}
  if (!withContent || seen.size > MAX_KEPT_BYTES) return { present: seen }
  const { entry, content } = await machine.tree.file(path, MAX_KEPT_BYTES)
  return entry.isForeign ? {} : { present: entry, bytes: content }
}

async function noteLines(machine: Machine, mutation: Mutation, traces: Trace[]): Promise<void> {
  if (mutation.do !== 'write' || !(mutation.content instanceof Uint8Array)) return
  const { path } = mutation
  const { memory, tree } = machine
  const isThere = (await tree.entry(path)) !== undefined
  if (!isThere) memory.parents.add(path)
  const present = isThere ? textOf(await tree.content(path, MAX_LINES_BYTES)) : ''
  const change = compareTexts(withoutLines(present, traces, path, memory), textOf(mutation.content), memory.markLine)
  const trace: LinesTrace = { of: 'lines', path, change: { ...change, places: [...change.places.map(copyPlace)] } }
  const index = traces.findIndex((known) => known.of === 'lines' && known.path === path)
  if (index === -1) traces.push(trace)
  else traces[index] = trace
}

function copyPlace({ added, removed, ...rest }: ReturnType<typeof compareTexts>['places'][number]) {
  return { ...rest, added: [...added], removed: [...removed] }
}

function withoutLines(text: string, traces: readonly Trace[], path: string, memory: MemoryDraft): string {
  const known = traces.find((trace): trace is LinesTrace => trace.of === 'lines' && trace.path === path)
  return known === undefined ? text : takeOut(text, known.change, memory.markLine).text
}

/** What was first is to come back, and from what is now. */
function noteEffect(
  effect: { readonly what: string; readonly undo: readonly (readonly string[])[]; readonly done: string[][] },
  traces: Trace[],
): void {
  const { what, done } = effect
  const index = traces.findIndex((trace) => trace.of === 'effect' && trace.what === what)
  const known = traces[index]
  const undo = known?.of === 'effect' ? known.undo : effect.undo.map((argv) => [...argv])
  const trace: EffectTrace = { of: 'effect', what, done, undo }
  if (index === -1) traces.push(trace)
  else traces[index] = trace
}

/** Bytes one by one: what is not UTF-8 stays as it is. */
export function textOf(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString('latin1')
}

/** The bytes of a text of `textOf`. */
export function bytesOf(text: string): Uint8Array {
  return new Uint8Array(Buffer.from(text, 'latin1'))
}
