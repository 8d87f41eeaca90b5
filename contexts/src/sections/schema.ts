/**
 * Keys that a section may have. One table gives decoding, unknown-key warnings, the form in the editor, completion and
 * the reference page, so that they cannot disagree.
 */
export interface PluginSchema {
  readonly description: string
  /** Where forms ask for its keys. @default services */
  readonly purpose?: Purpose
  readonly keys: readonly KeySchema[]
}

/** What a setting is about, for the person who makes it. */
export type Purpose = 'people' | 'software' | 'desktop' | 'services' | 'network' | 'boot'

/** One key of a section. */
export interface KeySchema {
  /** Lower case, as the reader gives it. */
  readonly key: string
  /** Name of its field in forms. @default the key */
  readonly label?: string
  /** @default that of the section */
  readonly purpose?: Purpose
  /** Other spellings that mean the same. */
  readonly aliases?: readonly string[]
  readonly type:
    | 'text'
    | 'boolean'
    | 'integer'
    | 'choice'
    | 'list'
    | 'users'
    | 'environment'
    | 'base64'
    | 'icons'
    | 'repositories'
    | 'ssh-keys'
    | 'command'
    | 'ssh-key'
  readonly choices?: readonly string[]
  /** Range of an integer. */
  readonly minimum?: number
  readonly maximum?: number
  readonly default?: string
  readonly isSecret?: boolean
  /** The section is of no use without it. */
  readonly isRequired?: boolean
  /** Accepted without effect since this version; a note says why. */
  readonly ignored?: string
  /** The replacement for an ignored key. With it, the ignored key is an error, since something is missing. */
  readonly instead?: string
  readonly description: string
  readonly example?: string
}

/** The key of this name, or of this other spelling. */
export function findKey(name: string, schema: PluginSchema): KeySchema | undefined {
  return schema.keys.find(({ key, aliases }) => key === name || aliases?.includes(name) === true)
}
