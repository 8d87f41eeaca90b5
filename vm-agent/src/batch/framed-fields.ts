/** A command, and how to read its output. */
export interface FramedCommand {
  readonly argv: readonly string[]
  readonly environment: Readonly<Record<string, string>>
  /** About how many times longer its output is than the decoded text. */
  readonly growth: number
  decode(output: string): string
}

const FORMAT = '--Format='

/**
 * Makes `squeue --Format=…` print exactly one line for each job, in which `|` separates the fields. Only the last field
 * can contain one. Any other command is left as it is.
 *
 * squeue escapes nothing, and users can put line breaks into constraints, resources and comments. So each separator gets a
 * prefix that they cannot know. It is passed in a variable, because everybody can see a process's arguments.
 *
 * @param secret - random, without `,` or `|`
 */
export function frameFields(argv: readonly string[], secret: string): FramedCommand {
  const format = argv[0] === 'squeue' ? argv.find((arg) => arg.startsWith(FORMAT) && arg.includes('|')) : undefined
  if (format === undefined) return { argv, environment: {}, growth: 1, decode: (output) => output }
  // A leading digit would be taken for the field's width.
  const [separator, end] = [`~${secret}|`, `~${secret}.`]
  const decodeRecord = (record: string) => {
    // Warnings come before the first field, which no user controls.
    const [first, ...others] = record.split(separator)
    const printed = others.map((field) => field.replaceAll(/[^ -~]/g, '?'))
    return [first, ...printed.slice(0, -1).map((field) => field.replaceAll('|', '?')), ...printed.slice(-1)].join('|')
  }
  return {
    argv: argv.filter((arg) => arg !== format),
    environment: { SQUEUE_FORMAT2: `${format.slice(FORMAT.length).replaceAll('|', separator)}${end}` },
    growth: 3,
    decode: (output) => output.split(end).map(decodeRecord).join(''),
  }
}
