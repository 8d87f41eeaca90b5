const INDENT = '  '

/** Breaks a line of plain text between words, and indents its continuations. @param columns - undefined for no limit */
export function wrapLine(text: string, columns = Number.POSITIVE_INFINITY): string {
  const [first = '', ...tokens] = text.split(' ')
  const lines: string[] = []
  let line = first
  for (const token of tokens) {
    const fits = line.length + 1 + token.length <= columns
    if (!fits) lines.push(line)
    line = fits ? `${line} ${token}` : INDENT + token
  }
  return [...lines, line].join('\n')
}
