import { JOIN_SECTION } from '../join/join-section.ts'
import type { InstanceFacts } from '../resources/facts.ts'
import { PARAMETERS_SECTION, SELECTION_SECTION } from '../userdata/known-sections.ts'

/** A placeholder as it stands in a text, or something that looks like one. */
export interface Placeholder {
  /** Index in the text. */
  readonly at: number
  readonly text: string
  /** For example `service.head.address`; undefined for what only looks like a placeholder. */
  readonly name: string | undefined
  readonly hint: string | undefined
}

/** Sections whose text the machine needs before it is in a cluster, and that of the parameters themselves. */
export const LITERAL_SECTIONS: readonly string[] = [SELECTION_SECTION, JOIN_SECTION, PARAMETERS_SECTION]

/** Name of its value. */
export const MASTER_NAME = 'first-service.address'

/** Begins the names of values that are never shown; the name of the secret follows. */
export const SECRET_PREFIX = 'cluster.secret.'

/** Begins the names of values that are filled in when the context is applied; the name of the parameter follows. */
export const PARAMETER_PREFIX = 'parameter.'

const LABEL = '[a-z0-9](?:[a-z0-9-]{0,61}[a-z0-9])?'
/** Names that are answered, and nothing else. */
const NAME = new RegExp(
  `^(?:parameter\\.${LABEL}|service\\.${LABEL}\\.${LABEL}|cluster\\.(?:id|name|secret\\.${LABEL})|self\\.(?:address|cloud|name|service|slot))$`,
)
/** Two braces and one of our words; other texts in braces belong to other template languages. */
const CANDIDATE =
  /\{\{[ \t]{0,8}((?:parameter|service|cluster|self)\.[^\s{}]{0,200})[ \t]{0,8}\}\}|###MASTER_IP_PLACEHOLDER###/g

const KNOWN =
  'Known are {{parameter.NAME}}, {{service.NAME.address}}, {{service.NAME.PORT}}, {{cluster.name}}, {{cluster.id}}, {{cluster.secret.NAME}}, {{self.address}}, {{self.name}}, {{self.cloud}}, {{self.service}} and {{self.slot}}.'

/**
 * Finds placeholders: `{{parameter.NAME}}`, `{{service.NAME.address}}`, `{{service.NAME.PORT}}`, `{{cluster.…}}` and
 * `{{self.…}}`, without blanks inside, and the old `###MASTER_IP_PLACEHOLDER###`. Other texts in braces are not ours;
 * those that begin like ours are found without a name. Linear in the length of the text.
 */
export function findPlaceholders(text: string): readonly Placeholder[] {
  return Array.from(text.matchAll(CANDIDATE)).flatMap(readCandidate)
}

/** The name of a placeholder in words. */
export function placeholderWords(name: string): string {
  if (name.startsWith(PARAMETER_PREFIX)) return `parameter ${name.slice(PARAMETER_PREFIX.length)}`
  if (name === MASTER_NAME) return 'the first fixed service'
  if (name.startsWith(SECRET_PREFIX)) return `secret ${name.slice(SECRET_PREFIX.length)} of the cluster`
  const [subject = '', of = '', port = ''] = name.split('.')
  if (subject !== 'service') return `${subject}.${of}`
  return port === 'address' ? `service ${of}` : `port ${port} of service ${of}`
}

/** A value of the right form for a look at a context; no machine answers to it. */
export function exampleOf(name: string, facts: InstanceFacts): string {
  if (name === MASTER_NAME) return 'first.service.muster'
  if (name.startsWith(SECRET_PREFIX)) return `example-of-${name.slice(SECRET_PREFIX.length)}`
  const [subject, of = '', port = ''] = name.split('.')
  if (subject === 'service') return port === 'address' ? `${of}.service.muster` : `${of}.service.muster:1`
  if (name === 'self.address') return facts.address ?? '192.0.2.1'
  if (name === 'self.name') return facts.hostname
  return name === 'self.slot' ? '0' : of
}

function readCandidate(match: RegExpExecArray): readonly Placeholder[] {
  const [text, name] = match
  const at = match.index
  if (name === undefined) return [{ at, text, name: MASTER_NAME, hint: undefined }]
  const isTight = text === `{{${name}}}`
  if (NAME.test(name)) {
    const found = { at, text, name: isTight ? name : undefined }
    return [{ ...found, hint: isTight ? undefined : `Write {{${name}}}, without blanks.` }]
  }
  // With blanks it may as well belong to another template language.
  return isTight ? [{ at, text, name: undefined, hint: KNOWN }] : []
}
