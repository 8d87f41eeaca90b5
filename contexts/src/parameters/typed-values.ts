import { printable, shorten } from '@muster/protocol/encoding/printable.ts'
import { ContextError } from '@muster/protocol/errors/coded-error.ts'
import { decodeContext } from '../userdata/decode.ts'
import { didYouMean } from '../userdata/suggest.ts'
import { readParameters } from './declarations.ts'

/** Values as a command gets them. */
export interface TypedValues {
  /** `NAME=VALUE`, from the command line. */
  readonly set: readonly string[]
  /** Text of a file with a line `NAME = VALUE` for each. */
  readonly file: string | undefined
}

/**
 * Values for the parameters of a context, by name; those of the command line count more than those of the file.
 *
 * @throws {ContextError} invalid - a line without a name, a name that the context does not have, a secret on the command
 *   line, where other users of the machine can read it
 */
export function readTypedValues(context: string, { set, file = '' }: TypedValues): Readonly<Record<string, string>> {
  const { parameters } = readParameters(decodeContext(context))
  const names = parameters.map(({ key }) => key)
  const values: Record<string, string> = {}
  const add = (text: string, where: string) => {
    const separator = text.indexOf('=')
    const name = text.slice(0, Math.max(separator, 0)).trim().toLowerCase()
    if (separator < 1 || name === '') {
      throw new ContextError('invalid', `${where} is not NAME=VALUE`, { hint: 'For example: workers=8' })
    }
    if (!names.includes(name)) {
      const known = names.length === 0 ? 'It has none.' : `It has ${names.join(', ')}.`
      const message = `${where}: the context has no parameter "${printable(shorten(name, 60))}"`
      throw new ContextError('invalid', message, { hint: didYouMean(name, names) ?? known })
    }
    values[name] = text.slice(separator + 1).trim()
    return name
  }
  for (const [index, line] of file.split(/\r?\n/).entries()) {
    if (/^\s*(?:#|$)/.test(line)) continue
    add(line, `Line ${index + 1} of the parameters`)
  }
  for (const text of set) {
    const name = add(text, `--set ${printable(shorten(text.split('=', 1)[0] ?? '', 60))}`)
    if (parameters.find(({ key }) => key === name)?.isSecret !== true) continue
    throw new ContextError('invalid', `"${name}" is a secret, and others can read what stands in a command line`, {
      hint: `Write a line "${name} = …" into a file, and name it with --parameters FILE.`,
    })
  }
  return values
}
