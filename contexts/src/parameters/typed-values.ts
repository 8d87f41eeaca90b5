import { printable, shorten } from '@muster/protocol/encoding/printable.ts'
import { ContextError } from '@muster/protocol/errors/coded-error.ts'
import { decodeContext } from '../userdata/decode.ts'
import { didYouMean } from '../userdata/diagnostics/suggest.ts'
import { readParameters } from './declarations.ts'

/** Parameter values as passed to a CLI command. */
export interface TypedValues {
  /** `NAME=VALUE`, from the command line. */
  readonly set: readonly string[]
  /** Text of a file with one `NAME = VALUE` per line. */
  readonly file: string | undefined
}

/**
 * Parses parameter values for a context. Command-line values override those in the file.
 *
 * @throws {ContextError} invalid - a line without a name, an undeclared name, or a secret on the command line, where
 * other users could read it
 */
export function readTypedValues(context: string, { set, file = '' }: TypedValues): Readonly<Record<string, string>> {
  const { parameters } = readParameters(decodeContext(context))
  const names = parameters.map(({ key }) => key)
  const values: Record<string, string> = {}
  const add = (text: string, where: string, parse = (value: string) => value) => {
    const separator = text.indexOf('=')
    const name = text.slice(0, Math.max(separator, 0)).trim().toLowerCase()
    if (separator < 1 || name === '') {
      throw new ContextError('invalid', `${where} is not NAME=VALUE`, { hint: 'For example: workers=8' })
    }
    if (!names.includes(name)) {
      const known = names.length === 0 ? 'It has no parameters.' : `Its parameters are ${names.join(', ')}.`
      const message = `${where}: the context has no parameter "${printable(shorten(name, 60))}"`
      throw new ContextError('invalid', message, { hint: didYouMean(name, names) ?? known })
    }
    values[name] = parse(text.slice(separator + 1).trim())
    return name
  }
  for (const [index, line] of file.split('\n').entries()) {
    if (/^\s*(?:#|$)/.test(line)) continue
    const where = `Line ${index + 1} of the parameters file`
    add(line, where, (value) => unquote(value, where))
  }
  for (const text of set) {
    const name = add(text, `--set ${printable(shorten(text.split('=', 1)[0] ?? '', 60))}`)
    if (parameters.find(({ key }) => key === name)?.isSecret !== true) continue
    throw new ContextError('invalid', `"${name}" is a secret, and other users can see command-line arguments`, {
      hint: `Put the line "${name} = …" in a file and pass it with --parameters FILE.`,
    })
  }
  return values
}

/** Removes the quotes around a value, and a comment after them. There are no escapes, so a password needs none. */
function unquote(value: string, where: string): string {
  const [, inQuotes, inApostrophes] = /^(?:"([^"]*)"|'([^']*)')(?:\s+#.*)?$/.exec(value) ?? []
  const quoted = inQuotes ?? inApostrophes
  if (quoted !== undefined) return quoted
  if (!/(?:^|\s)#\s/.test(value)) return value
  throw new ContextError('invalid', `${where} has a "#" that may be a comment or a part of the value`, {
    hint: 'Put the value in quotes.',
  })
}
