import { Secret } from '@muster/protocol/secret.ts'
import { JOIN_SECTION } from '../join/join-section.ts'
import { checkBootBlock } from '../parameters/boot-settings.ts'
import { type FilledParameters, fillIn, secretsOf } from '../parameters/fill-in.ts'
import { describeMisfit, findMisfit } from '../parameters/misfit.ts'
import {
  exampleOf,
  findPlaceholders,
  LITERAL_SECTIONS,
  PARAMETER_PREFIX,
  type Placeholder,
  placeholderWords,
  SECRET_PREFIX,
} from '../parameters/placeholder-forms.ts'
import { assignmentsFor, behindFirstLine, takesVariables } from '../parameters/script-variables.ts'
import { findMisplaced, findUnused, notInScripts, type PlacedValue, valueInOption } from '../parameters/uses.ts'
import { keyOf } from '../plugins/registry.ts'
import type { InstanceFacts } from '../resources/facts.ts'
import type { Diagnostic } from '../userdata/diagnostic.ts'
import type { ContextDocument, LeadingScript } from '../userdata/document.ts'
import type { Option, Section } from '../userdata/ini.ts'
import { createProblemList, type ProblemList } from '../userdata/problem.ts'
import { didYouMean } from '../userdata/suggest.ts'
import { type Span, spanWithin } from '../userdata/text.ts'

/**
 * Where the values of placeholders come from: `examples` for a look at a context away from any machine · `no-cluster` a
 * machine that is in none · `cluster` what its directory says now.
 */
export type PlaceholderSource =
  | { readonly kind: 'examples' }
  | { readonly kind: 'no-cluster' }
  | {
      readonly kind: 'cluster'
      /** By name: `service.head.address`, `cluster.name`, … */
      readonly values: ReadonlyMap<string, string>
      /** Names that this cluster may come to answer; for suggestions. */
      readonly known: readonly string[]
    }

/** A document whose placeholders are replaced. */
export interface PlacedDocument {
  readonly document: ContextDocument
  /** Inserted values of the cluster, by name. */
  readonly values: ReadonlyMap<string, string>
  /** Inserted texts that must not be shown: see `hideSecrets`. */
  readonly secrets: readonly Secret[]
  /** Values that are not known yet, in words. While there is one, the plan has stand-ins and must not be applied. */
  readonly waitingFor: readonly string[]
  readonly diagnostics: readonly Diagnostic[]
}

/**
 * Values may only be made of these: they come from other machines, and are put into files and scripts.
 * @see findPlaceholders for the forms
 */
const SAFE_VALUE = /^[A-Za-z0-9.:_[\]-]{1,128}$/

/**
 * Replaces placeholders in the values of options and in the leading script, which gets parameters as variables. Spans go on
 * pointing at the text as written, so what is found later about a value points there. Sections `[amiconfig]` and
 * `[muster]`, names, keys and the boot block are left alone. What was put in is not looked at again.
 */
export function placeValues(
  document: ContextDocument,
  facts: InstanceFacts,
  source: PlaceholderSource,
  parameters = fillIn(document),
): PlacedDocument {
  const problems = createProblemList()
  const work: Work = {
    facts,
    source,
    parameters,
    parameterValue: (name) => valueInOption(name, parameters),
    misfits: [],
    problems,
    values: new Map(),
    secrets: new Set(secretsOf(parameters)),
    waitingFor: new Set(),
    canJoin: document.ini.sections.has(JOIN_SECTION),
  }
  const sections = new Map<string, Section>()
  for (const [name, section] of document.ini.sections) {
    sections.set(name, LITERAL_SECTIONS.includes(name) ? section : placeSection(section, work))
  }
  const scripts = document.scripts.flatMap((script) => placeScript(script, work))
  const uses = [
    ...findUnused(document, parameters.parameters, LITERAL_SECTIONS),
    ...findMisplaced(document, LITERAL_SECTIONS),
    ...checkBootBlock(document, parameters),
  ]
  return {
    document: { ...document, scripts, ini: { ...document.ini, sections } },
    values: work.values,
    secrets: Array.from(work.secrets, (text) => new Secret(text)),
    waitingFor: [...work.waitingFor],
    diagnostics: [...parameters.diagnostics, ...uses, ...work.misfits, ...problems.all()],
  }
}

interface Work {
  readonly facts: InstanceFacts
  readonly source: PlaceholderSource
  readonly parameters: FilledParameters
  readonly parameterValue: (name: string) => PlacedValue
  readonly misfits: Diagnostic[]
  readonly problems: ProblemList
  readonly values: Map<string, string>
  readonly secrets: Set<string>
  readonly waitingFor: Set<string>
  /** The context itself brings the machine into a cluster. */
  readonly canJoin: boolean
}

function placeSection(section: Section, work: Work): Section {
  const options = new Map<string, Option>()
  for (const [key, option] of section.options) {
    const spanOf = (at: number, length: number) => spanWithin(option.valueSpan, option.value, at, length)
    const { text, unanswered } = placeText(option.value, spanOf, work)
    const misfit = findMisfit(option.value, keyOf(section.name, key), work.parameters)
    if (misfit !== undefined) {
      // No plugin shall speak of what the value would have become: it may be a secret.
      work.misfits.push(describeMisfit(misfit, option))
      continue
    }
    options.set(key, { ...option, value: text, ...(unanswered.length === 0 ? {} : { leftOut: unanswered }) })
  }
  return { ...section, options }
}

function placeScript(script: LeadingScript, work: Work): readonly LeadingScript[] {
  const { parameters, problems } = work
  const { text, unanswered } = placeText(script.text, placeFinder(script), { ...work, parameterValue: notInScripts })
  const assignments = assignmentsFor(script.text, parameters.parameters, parameters.values)
  const canAssign = assignments === '' || takesVariables(script)
  if (!canAssign) {
    const message = 'This shell cannot be given the values of parameters'
    problems.add('parameter-in-script', script.span, message, 'Write the script for sh or bash.')
  }
  if (unanswered.length > 0 || !canAssign) return []
  const hasPlaceholders = assignments !== '' || findPlaceholders(script.text).some(({ name }) => name !== undefined)
  return [{ ...script, text: behindFirstLine(text, assignments), ...(hasPlaceholders ? { hasPlaceholders } : {}) }]
}

interface PlacedText {
  readonly text: string
  /** Positions of placeholders without a value on this machine. */
  readonly unanswered: readonly { readonly from: number; readonly to: number }[]
}

function placeText(text: string, spanOf: (at: number, length: number) => Span, work: Work): PlacedText {
  const unanswered: { readonly from: number; readonly to: number }[] = []
  let placed = ''
  let end = 0
  for (const found of findPlaceholders(text)) {
    placed += text.slice(end, found.at)
    const value = chosenValue(found, () => spanOf(found.at, found.text.length), work)
    if (value !== undefined && found.name?.startsWith(SECRET_PREFIX) === true) work.secrets.add(value)
    if (value === undefined) unanswered.push({ from: placed.length, to: placed.length + found.text.length })
    placed += value ?? found.text
    end = found.at + found.text.length
  }
  return { text: placed + text.slice(end), unanswered }
}

/** @returns undefined when this machine will never know the value */
function chosenValue(found: Placeholder, spanOf: () => Span, work: Work): string | undefined {
  const { name } = found
  if (name === undefined) {
    work.problems.add(
      'placeholder-unknown',
      spanOf(),
      `"${found.text}" is no placeholder and stays as it is`,
      found.hint,
    )
    return found.text
  }
  if (name.startsWith(PARAMETER_PREFIX)) return placedParameter(name.slice(PARAMETER_PREFIX.length), spanOf, work)
  const { source, facts, problems } = work
  if (source.kind === 'examples') return exampleOf(name, facts)
  const value = (source.kind === 'cluster' ? source.values.get(name) : undefined) ?? ownFact(name, facts)
  if (value !== undefined && SAFE_VALUE.test(value)) {
    work.values.set(name, value)
    return value
  }
  const words = placeholderWords(name)
  if (source.kind === 'no-cluster' && !work.canJoin) {
    const hint = 'Apply this context on a machine of a cluster, or write the value itself.'
    const message = `This machine is in no cluster that could tell ${words}; what needs it is left out`
    problems.add('placeholder-without-cluster', spanOf(), message, hint)
    return undefined
  }
  work.waitingFor.add(words)
  problems.add('placeholder-unresolved', spanOf(), `Waiting for ${words}`, () => hintFor(name, source))
  // Of the right form, so that the rest of the context can be checked; it is not applied.
  return exampleOf(name, facts)
}

/** @returns undefined for one that is not declared, and in scripts */
function placedParameter(name: string, spanOf: () => Span, { parameterValue, problems }: Work): string | undefined {
  const { value, problem } = parameterValue(name)
  if (problem !== undefined) problems.add(problem.code, spanOf(), problem.message, problem.hint)
  return value
}

/** Facts of the machine itself, known outside clusters too. */
function ownFact(name: string, facts: InstanceFacts): string | undefined {
  if (name === 'self.address') return facts.address
  return name === 'self.name' ? facts.hostname : undefined
}

function hintFor(name: string, source: PlaceholderSource): string | undefined {
  if (source.kind !== 'cluster' || source.known.includes(name)) return undefined
  const meant = didYouMean(name, source.known)
  return `The definition of this cluster has no such thing.${meant === undefined ? '' : ` ${meant}`}`
}

/**
 * Finds the place in the context of something in the script; asked from its start to its end, so that each line is
 * counted once. The whole script, when it was encoded in the context.
 */
function placeFinder(script: LeadingScript): (at: number, length: number) => Span {
  const { start, end } = script.span
  let { line } = start
  let lineStart = 0
  return (at, length) => {
    if (start.line === end.line) return script.span
    for (let next = script.text.indexOf('\n', lineStart); next !== -1 && next < at; ) {
      line += 1
      lineStart = next + 1
      next = script.text.indexOf('\n', lineStart)
    }
    const column = at - lineStart + 1
    const first = { offset: start.offset + at, line, column }
    return { start: first, end: { offset: first.offset + length, line, column: column + length } }
  }
}
