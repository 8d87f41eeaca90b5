import type { InstanceFacts } from '../resources/facts.ts'
import type { Resource } from '../resources/resource.ts'
import { checkSection } from '../sections/check-section.ts'
import { listTypeOf } from '../sections/option-values.ts'
import { findKey, type PluginSchema } from '../sections/schema.ts'
import { type Diagnostic, isError } from '../userdata/diagnostic.ts'
import type { Section } from '../userdata/ini.ts'
import { copySection, type SectionCopy, tidySection } from './section-copy.ts'

/**
 * A decoded section: settings, or none after an error, with all problems. Settings beside an error are not used;
 * each error has to point at the value that causes it, or at the entry of a list.
 */
export interface Decoded<S> {
  readonly settings: S | undefined
  readonly diagnostics: readonly Diagnostic[]
}

/** Input of a plugin's plan: its own settings and the facts of the machine. */
export interface PlanInput<S> {
  readonly settings: S
  readonly facts: InstanceFacts
}

/**
 * Code for one INI section of a context: total, synchronous and pure. The same input gives the same plan; no file,
 * network, clock or randomness. Every problem carries the span of the text that causes it.
 */
export interface ContextPlugin<S> {
  /** Name by which `plugins=` selects it, lower case. */
  readonly name: string
  /** Section that it reads, lower case; some plugins read none. */
  readonly section: string
  readonly title: string
  readonly schema: PluginSchema
  /** @param section - the merged section, or undefined when the context has none and the plugin runs by default */
  decode(section: Section | undefined): Decoded<S>
  plan(input: PlanInput<S>): readonly Resource[]
  /** Problems that show only beside the facts of a machine. */
  check?(input: PlanInput<S>): readonly Diagnostic[]
}

/** A plugin whose settings type is hidden, so that one table can hold all. */
export interface AnyContextPlugin {
  readonly name: string
  readonly section: string
  readonly title: string
  readonly schema: PluginSchema
  run(section: Section | undefined, facts: InstanceFacts): PluginResult
}

/** Result of one plugin for its section; an error stands for a value that was left out, or for the section. */
export interface PluginResult {
  readonly resources: readonly Resource[]
  readonly diagnostics: readonly Diagnostic[]
  /** Something that the section says has an effect; an empty one stands for the defaults. */
  readonly isUsed: boolean
}

/** Passes over a section after which whole options are left out instead of parts of their values. */
const MAX_LOOKS = 8
/** Most problems that each later look adds. */
const MAX_LATER = 10

/**
 * Hides the settings type of a plugin, puts the checks of its schema before its own, and decides for all plugins what an
 * error means: the value that it points at is left out, or the entry of a list, and the plugin reads the section again
 * without it. So nothing that has an error ever reaches a plan, and everything else does.
 */
export function defineContextPlugin<S>(plugin: ContextPlugin<S>): AnyContextPlugin {
  const { name, section, title, schema } = plugin
  return {
    name,
    section,
    title,
    schema,
    run: (input, facts) =>
      input === undefined ? { ...look(plugin, undefined, facts), isUsed: false } : readSection(plugin, input, facts),
  }
}

function readSection<S>(plugin: ContextPlugin<S>, input: Section, facts: InstanceFacts): PluginResult {
  const { schema } = plugin
  const diagnostics: Diagnostic[] = []
  const isListOption = (name: string) => isList(name, schema)
  let rest = tidySection(input, isListOption)
  for (let count = 1; count <= MAX_LOOKS; count += 1) {
    const copy = copySection(rest)
    const found = look(plugin, copy.section, facts)
    const errors = found.diagnostics.filter(isError)
    const news = count === 1 ? found.diagnostics : errors.filter(isNews).slice(0, MAX_LATER)
    diagnostics.push(...news.map(inText(copy)))
    if (errors.length === 0) {
      const isUsed = input.options.size === 0 || hasUse(rest, schema)
      return { resources: found.resources.map(fromText(copy)), diagnostics, isUsed }
    }
    const isEntry = (name: string) => count < MAX_LOOKS - 1 && isListOption(name)
    const next = copy.without(
      errors.map(({ span }) => span),
      isEntry,
    )
    if (next === undefined) break
    rest = next
  }
  return { resources: [], diagnostics, isUsed: false }
}

/** One reading of a section; nothing is planned from one with errors. */
function look<S>(plugin: ContextPlugin<S>, section: Section | undefined, facts: InstanceFacts) {
  const decoded = plugin.decode(section)
  const checked = section === undefined ? [] : checkSection(section, plugin.schema)
  // One problem for a value is enough, and the schema's is the clearer one.
  const known = new Set(checked.filter(isError).map(({ span }) => span.start.offset))
  const own = decoded.diagnostics.filter((one) => !isError(one) || !known.has(one.span.start.offset))
  const diagnostics = [...checked, ...own]
  if (decoded.settings === undefined || diagnostics.some(isError)) return { resources: [], diagnostics }
  const planInput = { settings: decoded.settings, facts }
  const found = plugin.check?.(planInput) ?? []
  return { resources: plugin.plan(planInput), diagnostics: [...diagnostics, ...found] }
}

/** That a key is missing because its value was left out has been said by then. */
function isNews({ code }: Diagnostic): boolean {
  return code !== 'key-missing'
}

/** Errors whose message says already what becomes of it. */
const PLAIN: ReadonlySet<string> = new Set(['key-missing', 'key-ended'])

function inText(copy: SectionCopy): (diagnostic: Diagnostic) => Diagnostic {
  return (one) => {
    const message = isError(one) && !PLAIN.has(one.code) ? `${one.message}; it is left out` : one.message
    return copy.inText({ ...one, message })
  }
}

function fromText(copy: SectionCopy): (resource: Resource) => Resource {
  return (one) => {
    const { span } = one.origin
    return span === undefined ? one : { ...one, origin: { ...one.origin, span: copy.placeOf(span) } }
  }
}

function isList(name: string, schema: PluginSchema): boolean {
  const found = findKey(name, schema)
  return found !== undefined && listTypeOf(found) !== undefined
}

/** Whether the section says anything that has an effect. */
function hasUse({ options }: Section, schema: PluginSchema): boolean {
  return [...options.keys()].map((name) => findKey(name, schema)).some((key) => key !== undefined && !key.ignored)
}
