import { printable, shorten } from '@muster/protocol/encoding/printable.ts'
import { PLUGINS, REMOVED_PLUGINS } from '../plugins/registry.ts'
import type { PluginSchema } from '../sections/schema.ts'
import type { Diagnostic } from '../userdata/diagnostics/diagnostic.ts'
import { createProblemList, type ProblemList } from '../userdata/diagnostics/problem.ts'
import { didYouMean } from '../userdata/diagnostics/suggest.ts'
import type { IniPart, Option, Section } from '../userdata/ini/ini.ts'
import { PLUGIN_ORDER } from '../userdata/known-sections.ts'
import { type Span, spanWithin } from '../userdata/text.ts'

/** The machine's plugin settings. A context can override `enabled`. */
export interface SystemPluginConfig {
  readonly enabled: readonly string[]
  /** Plugins that never run, even if a context enables them. */
  readonly disabled: readonly string[]
}

/** Plugins that are enabled by default on every image. */
export const DEFAULT_SYSTEM_PLUGINS: SystemPluginConfig = { enabled: ['rootsshkeys', 'cernvm'], disabled: [] }

/** Options of `[amiconfig]`. */
export const SELECTION_SCHEMA: PluginSchema = {
  description:
    'Selects the plugins that read the other sections. rootsshkeys and cernvm are enabled by default, and some others by the presence of their section.',
  keys: [
    {
      key: 'plugins',
      type: 'text',
      description: 'Plugins to run in addition to the default ones, separated by spaces or commas.',
      example: 'cernvm squid',
    },
    {
      key: 'disabled_plugins',
      type: 'text',
      description: 'Plugins to skip, including default ones, separated by spaces or commas.',
      example: 'rootsshkeys',
    },
  ],
}

/** The enabled plugin names in execution order, including names that this version has no plugin for. */
export interface PluginSelection {
  readonly names: readonly string[]
  /** The names that the context enables explicitly. */
  readonly chosen: readonly string[]
  /** Whether the context disables a known plugin. */
  readonly isDisabling: boolean
  readonly diagnostics: readonly Diagnostic[]
}

/** Adds the plugins that a context enables by having their section. */
export function withImplicitPlugins(ini: IniPart, system = DEFAULT_SYSTEM_PLUGINS): SystemPluginConfig {
  const implicit = [...PLUGINS.values()].filter(
    ({ schema, section }) => schema.isEnabledBySection && ini.sections.has(section),
  )
  return { ...system, enabled: [...system.enabled, ...implicit.map(({ name }) => name)] }
}

/** Selects the plugins to run: those enabled by the system or the context, minus those disabled by either. */
export function selectPlugins(
  section: Section | undefined,
  system: SystemPluginConfig = DEFAULT_SYSTEM_PLUGINS,
): PluginSelection {
  const problems = createProblemList()
  const enabled = namesOf(section?.options.get('plugins'))
  const disabled = namesOf(section?.options.get('disabled_plugins'))
  const selected = new Set(system.enabled.map((name) => name.toLowerCase()))
  for (const [name, span] of enabled) if (isKnown(name, span, problems)) selected.add(name)
  for (const [name, span] of disabled) if (isKnown(name, span, problems)) selected.delete(name)
  for (const written of system.disabled) {
    const name = written.toLowerCase()
    const span = enabled.get(name)
    if (span !== undefined && selected.has(name)) {
      const hint = "The machine's administrator can allow it in the agent configuration."
      problems.add('plugin-disabled-by-system', span, `This machine does not allow the plugin "${name}"`, hint)
    }
    selected.delete(name)
  }
  const names = PLUGIN_ORDER.filter((name) => selected.has(name))
  warnAboutUnavailable(names, enabled, problems)
  return {
    names,
    chosen: names.filter((name) => enabled.has(name)),
    isDisabling: PLUGIN_ORDER.some((name) => disabled.has(name)),
    diagnostics: problems.all(),
  }
}

function warnAboutUnavailable(
  names: readonly string[],
  enabled: ReadonlyMap<string, Span>,
  problems: ProblemList,
): void {
  for (const name of names) {
    const span = enabled.get(name)
    if (span === undefined || PLUGINS.has(name)) continue
    const hint = `The rest of the context is applied. Available plugins: ${[...PLUGINS.keys()].join(', ')}.`
    problems.add(
      'plugin-not-available',
      span,
      `The plugin "${name}" is not available in this version; it is left out`,
      hint,
    )
  }
}

function isKnown(name: string, span: Span, problems: ProblemList): boolean {
  if (PLUGIN_ORDER.includes(name)) return true
  const shown = printable(shorten(name, 60))
  if (REMOVED_PLUGINS.includes(name)) {
    problems.add('plugin-not-available', span, `The plugin "${shown}" no longer exists`, 'Remove it from the list.')
  } else {
    problems.add('unknown-plugin', span, `Unknown plugin "${shown}"`, () => didYouMean(name, PLUGIN_ORDER))
  }
  return false
}

/** Parses a list of names separated by spaces or commas. Returns each lowercase name with its first span. */
function namesOf(option: Option | undefined): ReadonlyMap<string, Span> {
  const names = new Map<string, Span>()
  if (option === undefined) return names
  for (const match of option.value.matchAll(/[^\s,;"']+/g)) {
    const name = match[0].toLowerCase()
    if (!names.has(name)) names.set(name, spanWithin(option.valueSpan, option.value, match.index, match[0].length))
  }
  return names
}
