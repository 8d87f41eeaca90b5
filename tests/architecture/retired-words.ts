import type { Rule } from './import-rules.ts'
import { type Finding, lineAt, visit } from './source.ts'

/** Words that identifiers and file names must not contain, and the standard terms to use instead. See docs/glossary.md. */
const RETIRED: readonly (readonly [retired: string, instead: string])[] = [
  ['place places', 'instance record, slot, job slot, index or position'],
  ['wish wishes wished want wants wanted', 'desired, spec or request'],
  ['keeper keepers keeping', 'reconciler, backup or storage'],
  ['steer steering', 'controller'],
  ['ledger ledgers', 'state'],
  ['ask asks asked asking question questions', 'request or prompt'],
  ['answer answers answered answering', 'response or result'],
  ['tell tells told telling say says said hear hears heard', 'report, emit, notify, print or receive'],
  ['news', 'event or update'],
  ['word words', 'message, reason or formatX'],
  ['look looks looked looking sight sights', 'get, poll, view or snapshot'],
  ['offer offers offered', 'catalog'],
  ['room', 'capacity or quota'],
  ['mark marks', 'tag'],
  ['trouble troubles', 'error, problem or condition'],
  ['hold holds held', 'suspended or blocked'],
  ['bell bells ring rings', 'notifier or notify'],
  ['farm farms', 'simulated cluster'],
  ['colleague colleagues', 'peer agent'],
  ['rival rivals', 'duplicate agent'],
  ['parcel parcels', 'context bundle'],
  ['spare', 'overflow'],
  ['double doubles', 'duplicate'],
  ['desk book', 'handler, log or store'],
  ['handover handovers', 'failover or ownership transfer'],
]

/** A use of a retired word in its ordinary technical meaning. */
interface Exception {
  /** Matches the whole identifier or file name. */
  readonly name: RegExp
  /** Matches the paths where it is allowed; everywhere if absent. */
  readonly path?: RegExp
  readonly reason: string
}

const EXCEPTIONS: readonly Exception[] = [
  {
    name: /^question$/,
    path: /^(runtime\/src\/workstation\/terminal\/terminal|cloud-agent\/src\/commands\/read-token|tests\/acceptance\/)/,
    reason: "a method of Node's readline",
  },
  { name: /^IconQuestionMark$/, path: /^coordinator\/web/, reason: 'an icon from Tabler' },
  { name: /answer|question/i, path: /^vm-agent\/(src|test)\/cluster\/dns/, reason: 'sections of a DNS message' },
  { name: /^wantedBy$|^wantsLink$/, path: /^vm-agent\//, reason: 'WantedBy= and .wants/ of systemd' },
  { name: /^(read|write)DoubleBE$/, reason: 'methods of Buffer' },
  { name: /^double$/, path: /^(tests\/rig|vm-agent\/test\/pairing)\//, reason: 'a generator from fast-check' },
  { name: /^(readable|writable)?[hH]ighWaterMark$/, reason: "an option of Node's streams" },
  { name: /^retired-words$|RetiredWords?/, path: /^tests\/(architecture|run)/, reason: 'this rule' },
]

const REPLACEMENTS = new Map(RETIRED.flatMap(([terms, instead]) => terms.split(' ').map((term) => [term, instead])))

/** Identifiers, file names and folder names use the field's standard terms. Each name is reported once per file. */
export const noRetiredWords: Rule = (file) => {
  const findings: Finding[] = []
  const checked = new Set<string>()
  const check = ({ name, start }: { readonly name: string; readonly start: number }) => {
    if (checked.has(name)) return
    checked.add(name)
    const term = termsOf(name).find((candidate) => REPLACEMENTS.has(candidate))
    if (term === undefined) return
    if (EXCEPTIONS.some((allowed) => allowed.name.test(name) && (allowed.path?.test(file.path) ?? true))) return
    const message = `${name}: "${term}" is retired; use ${REPLACEMENTS.get(term)}`
    findings.push({ path: file.path, line: lineAt(file, start), message })
  }
  for (const name of file.path.replace(/\.[^/]*$/, '').split('/')) check({ name, start: 0 })
  visit(file, { Identifier: check, JSXIdentifier: check, PrivateIdentifier: check })
  return findings
}

/** Splits camelCase, SNAKE_CASE and kebab-case into lowercase terms. "hand over" counts as one term. */
function termsOf(name: string): readonly string[] {
  const terms = name.match(/[A-Z]+(?![a-z])|[A-Z]?[a-z]+/g) ?? []
  return terms.join(' ').toLowerCase().replaceAll('hand over', 'handover').split(' ')
}
