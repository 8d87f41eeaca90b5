import { printable, shorten } from '@muster/protocol/encoding/printable.ts'
import { Secret } from '@muster/protocol/secret.ts'
import { digestText } from '../context/digest.ts'
import { JOIN_SECTION } from '../join/join-section.ts'
import { readParameters } from '../parameters/declarations.ts'
import { fillIn, type ParameterSources } from '../parameters/fill-in.ts'
import { parametersInLine } from '../parameters/uses.ts'
import { PLUGINS } from '../plugins/registry.ts'
import type { InstanceFacts } from '../resources/facts.ts'
import { hideSecrets } from '../resources/hide-secrets.ts'
import type { Resource, ScriptResource } from '../resources/resource.ts'
import { checkSection } from '../sections/check-section.ts'
import { type Diagnostic, isError } from '../userdata/diagnostic.ts'
import type { ContextDocument, LeadingScript } from '../userdata/document.ts'
import type { IniPart } from '../userdata/ini.ts'
import { knownSections, OTHER_SECTIONS, PARAMETERS_SECTION, SELECTION_SECTION } from '../userdata/known-sections.ts'
import { printDocument } from '../userdata/print.ts'
import { createProblemList, isRefusal, problem, sortProblems } from '../userdata/problem.ts'
import { didYouMean } from '../userdata/suggest.ts'
import { START } from '../userdata/text.ts'
import { findMissingAccounts } from './check-accounts.ts'
import { isUsedWithoutPlugins, tellNothingUsed } from './find-use.ts'
import { mergeResources } from './merge.ts'
import { type PlaceholderSource, placeValues } from './placeholders.ts'
import type { PlanResult } from './plan.ts'
import { DEFAULT_SYSTEM_PLUGINS, SELECTION_SCHEMA, type SystemPluginConfig, selectPlugins } from './select-plugins.ts'

/** Most resources of one plan. */
export const MAX_RESOURCES = 10_000
/** How long the leading script may run; the old agent let it run for ever. */
const SCRIPT_TIMEOUT_SECONDS = 600

/** Choices of `planContext`. */
export interface PlanOptions {
  /** Warnings count as errors. @default false */
  readonly isStrict?: boolean
  /** @default DEFAULT_SYSTEM_PLUGINS */
  readonly system?: SystemPluginConfig
  /** @default examples */
  readonly placeholders?: PlaceholderSource
  /** @default examples */
  readonly parameters?: ParameterSources | undefined
}

/**
 * Plans a context for one machine: pure, and the same for the same input.
 *
 * The leading script comes first or last; between, the plugins in their fixed order. All problems of the text, of the
 * selection, of the plugins and of contradicting wishes are in the result. What has an error is left out of the plan;
 * there is none at all when nothing of the text is used, or when strict and there is any error or warning.
 *
 * Parameters and placeholders are replaced first. While a placeholder has no value, the plan holds only how to join the
 * cluster.
 */
export function planContext(written: ContextDocument, facts: InstanceFacts, options: PlanOptions = {}): PlanResult {
  const source = options.placeholders ?? { kind: 'examples' }
  const placed = placeValues(written, facts, source, fillIn(written, options.parameters))
  const { document, waitingFor, values, secrets } = placed
  const selection = selectPlugins(document.ini.sections.get(SELECTION_SECTION), systemFor(document, options))
  const diagnostics = [...document.diagnostics, ...placed.diagnostics, ...selection.diagnostics]
  diagnostics.push(...checkSections(document.ini, selection.names))
  const wishes: Resource[] = []
  let isUsed = isUsedWithoutPlugins(document, selection)
  for (const name of selection.names) {
    const plugin = PLUGINS.get(name)
    if (plugin === undefined) continue
    const result = plugin.run(document.ini.sections.get(plugin.section), withKeys(facts, document))
    diagnostics.push(...result.diagnostics)
    wishes.push(...result.resources)
    isUsed ||= result.isUsed
  }
  const merged = mergeResources(wishes)
  diagnostics.push(...merged.diagnostics)
  const resources =
    waitingFor.length > 0 ? merged.resources.filter(isOfJoining) : withScripts(document, merged.resources)
  diagnostics.push(...findMissingAccounts(resources, facts))
  if (resources.length > MAX_RESOURCES) diagnostics.push(tooMany(resources.length))
  const open = diagnostics.filter((one) => one.code !== 'plain-password' || !isFilledInSecretly(written, one))
  const told = isUsed ? open : tellNothingUsed(document, open)
  const shown = told.map((one) => withoutSecrets(one, secrets))
  const judged = sortProblems(options.isStrict === true ? shown.map(asError) : shown)
  const rest = { diagnostics: judged, waitingFor, values }
  if (!isUsed || judged.some(options.isStrict === true ? isError : isRefusal)) return { ...rest, plan: undefined }
  const marked = secrets.length === 0 ? resources : resources.map((resource) => ({ ...resource, secrets }))
  return { ...rest, plan: { contextDigest: digestText(printDocument(written)), resources: marked } }
}

/** Whether a secret parameter is put in there. Such a password goes to the machine alone, and a hash would be no better. */
function isFilledInSecretly(written: ContextDocument, { span }: Diagnostic): boolean {
  const names = parametersInLine(written, span.start.line)
  return readParameters(written).parameters.some(({ key, isSecret }) => isSecret === true && names.includes(key))
}

/** The keys that came beside the context count like those that the cloud gives. */
function withKeys(facts: InstanceFacts, { publicKeys }: ContextDocument): InstanceFacts {
  if (publicKeys.length === 0) return facts
  return { ...facts, metadata: { ...facts.metadata, publicKeys: [...facts.metadata.publicKeys, ...publicKeys] } }
}

/** A section that says how to join a cluster is enough to want it. */
function systemFor({ ini }: ContextDocument, options: PlanOptions): SystemPluginConfig {
  const system = options.system ?? DEFAULT_SYSTEM_PLUGINS
  return ini.sections.has(JOIN_SECTION) ? { ...system, enabled: [...system.enabled, JOIN_SECTION] } : system
}

/** Keys of the selecting section, sections without a reader, and sections whose plugin is not selected. */
function checkSections(ini: IniPart, selected: readonly string[]): readonly Diagnostic[] {
  const problems = createProblemList()
  const read = new Set([SELECTION_SECTION, PARAMETERS_SECTION])
  for (const name of selected) read.add(PLUGINS.get(name)?.section ?? name)
  for (const section of ini.sections.values()) {
    const shown = printable(shorten(section.name, 60))
    if (read.has(section.name)) continue
    if (PLUGINS.has(section.name)) {
      const hint = `Write plugins=${section.name} in the section [${SELECTION_SECTION}].`
      problems.add('section-not-used', section.span, `The plugin of [${shown}] is not selected`, hint)
    } else if (knownSections().has(section.name)) {
      const isOld = OTHER_SECTIONS.some((one) => one === section.name)
      const message = `No plugin of this version reads [${shown}]`
      problems.add('section-not-used', section.span, message, isOld ? 'Remove the section.' : undefined)
    } else {
      const hint = (): string | undefined => didYouMean(section.name, knownSections())
      problems.add('unknown-section', section.span, `No plugin reads a section [${shown}]`, hint)
    }
  }
  const selection = ini.sections.get(SELECTION_SECTION)
  return [...problems.all(), ...(selection === undefined ? [] : checkSection(selection, SELECTION_SCHEMA))]
}

function isOfJoining(resource: Resource): boolean {
  return resource.origin.plugin === JOIN_SECTION
}

/** Those of one phase in the order of the text. */
function withScripts({ scripts }: ContextDocument, resources: readonly Resource[]): readonly Resource[] {
  const inPhase = (phase: ScriptResource['phase']) =>
    scripts.filter((script) => script.phase === phase).map((script, index) => scriptResource(script, phase, index + 1))
  return [...inPhase('before'), ...resources, ...inPhase('after')]
}

function scriptResource(script: LeadingScript, phase: ScriptResource['phase'], number: number): ScriptResource {
  return {
    kind: 'script',
    phase,
    ...(number === 1 ? {} : { number }),
    text: new Secret(script.text),
    digest: digestText(script.text),
    ...(script.hasPlaceholders === true ? { hasPlaceholders: true } : {}),
    interpreter: script.interpreter,
    timeoutSeconds: SCRIPT_TIMEOUT_SECONDS,
    onFailure: 'continue',
    origin: { plugin: 'script', span: script.span },
  }
}

function tooMany(count: number): Diagnostic {
  const message = `The context asks for ${count} things; at most ${MAX_RESOURCES} are applied`
  return problem('too-many-resources', START, message, 'Do the rest in the leading script.')
}

function withoutSecrets({ message, hint, ...rest }: Diagnostic, secrets: readonly Secret[]): Diagnostic {
  const shown = { ...rest, message: hideSecrets(message, secrets) }
  return hint === undefined ? shown : { ...shown, hint: hideSecrets(hint, secrets) }
}

function asError(diagnostic: Diagnostic): Diagnostic {
  return diagnostic.severity === 'warning' ? { ...diagnostic, severity: 'error' } : diagnostic
}
