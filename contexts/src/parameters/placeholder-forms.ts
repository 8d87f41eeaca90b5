import { JOIN_SECTION } from '../join/join-section.ts'
import type { InstanceFacts } from '../resources/facts.ts'
import { PARAMETERS_SECTION, SELECTION_SECTION } from '../userdata/known-sections.ts'

/** A placeholder found in a text, or something that looks like one. */
export interface Placeholder {
  /** Index in the text. */
  readonly at: number
  readonly text: string
  /** For example `service.head.address`. Undefined if the text only looks like a placeholder. */
  readonly name: string | undefined
  readonly hint: string | undefined
}

/** Sections in which nothing is substituted: those needed before the machine joins a cluster, and `[parameters]`. */
export const LITERAL_SECTIONS: readonly string[] = [SELECTION_SECTION, JOIN_SECTION, PARAMETERS_SECTION]

/** Name of the value that replaces the legacy `###MASTER_IP_PLACEHOLDER###`. */
export const MASTER_NAME = 'first-service.address'

/** Prefix of placeholders for cluster secrets, whose values are never shown. */
export const SECRET_PREFIX = 'cluster.secret.'

/** Prefix of placeholders for parameters, which are substituted when the context is applied. */
export const PARAMETER_PREFIX = 'parameter.'

const LABEL = '[a-z0-9](?:[a-z0-9-]{0,61}[a-z0-9])?'
/** Matches exactly the valid placeholder names. */
const NAME = new RegExp(
  `^(?:parameter\\.${LABEL}|service\\.${LABEL}\\.${LABEL}|cluster\\.(?:id|name|secret\\.${LABEL})|self\\.(?:address|cloud|name|service|slot))$`,
)
/** Matches double braces with one of our prefixes. Other text in braces belongs to other template languages. */
const CANDIDATE =
  /\{\{[ \t]{0,8}((?:parameter|service|cluster|self)\.[^\s{}]{0,200})[ \t]{0,8}\}\}|###MASTER_IP_PLACEHOLDER###/g

const KNOWN =
  'Valid placeholders are {{parameter.NAME}}, {{service.NAME.address}}, {{service.NAME.PORT}}, {{cluster.name}}, {{cluster.id}}, {{cluster.secret.NAME}}, {{self.address}}, {{self.name}}, {{self.cloud}}, {{self.service}} and {{self.slot}}.'

/**
 * Finds placeholders: `{{parameter.NAME}}`, `{{service.NAME.address}}`, `{{service.NAME.PORT}}`, `{{cluster.…}}`,
 * `{{self.…}}` (all without inner spaces) and the legacy `###MASTER_IP_PLACEHOLDER###`. Invalid ones that use our
 * prefixes are returned without a name; other text in braces is ignored. Runs in linear time.
 */
export function findPlaceholders(text: string): readonly Placeholder[] {
  return Array.from(text.matchAll(CANDIDATE)).flatMap(readCandidate)
}

/** Formats a placeholder name for messages. */
export function formatPlaceholder(name: string): string {
  if (name.startsWith(PARAMETER_PREFIX)) return `parameter ${name.slice(PARAMETER_PREFIX.length)}`
  if (name === MASTER_NAME) return 'the first fixed service'
  if (name.startsWith(SECRET_PREFIX)) return `cluster secret ${name.slice(SECRET_PREFIX.length)}`
  const [subject = '', of = '', port = ''] = name.split('.')
  if (subject !== 'service') return `${subject}.${of}`
  return port === 'address' ? `service ${of}` : `port ${port} of service ${of}`
}

/** Returns a well-formed dummy value for previewing a context. It never refers to a real machine. */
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
    return [{ ...found, hint: isTight ? undefined : `Write {{${name}}} without spaces.` }]
  }
  // With spaces, it may belong to another template language.
  return isTight ? [{ at, text, name: undefined, hint: KNOWN }] : []
}
