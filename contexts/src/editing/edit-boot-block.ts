import { BOOT_KEY_ALIASES } from '../userdata/boot/boot-keys.ts'
import { decodeContext } from '../userdata/decode.ts'
import { BOOT_BLOCK_BEGIN, BOOT_BLOCK_END } from '../userdata/known-sections.ts'
import { endOfLine, inOwnLine, lineEndOf, splice } from './splice.ts'

/**
 * Sets or removes a boot loader setting, preserving all other text.
 *
 * @param value - undefined removes the setting
 * @returns the edited text, or undefined if the edit is not possible
 */
export function setBootSetting(text: string, key: string, value: string | undefined): string | undefined {
  const { bootBlock, lines } = decodeContext(text)
  const { span } = bootBlock
  const lineEnd = lineEndOf(text)
  const written = `${key}=${value}${lineEnd}`
  let edited = text
  if (span === undefined) {
    if (value === undefined) return text
    const gap = text === '' || /\n\r?\n$/.test(text) ? '' : lineEnd
    const block = `${gap}[${BOOT_BLOCK_BEGIN}]${lineEnd}${written}[${BOOT_BLOCK_END}]${lineEnd}`
    edited = splice(text, inOwnLine(text, text.length, block))
  } else {
    const inside = lines.filter(({ number }) => number > span.start.line && number <= span.end.line)
    const own = inside.filter((line) => keyOf(line.text) === key)
    const last = own.at(-1)
    if (value === undefined) {
      for (const line of own.toReversed())
        edited = splice(edited, { from: line.offset, to: endOfLine(edited, line.offset), text: '' })
    } else if (last !== undefined) {
      const from = last.offset + last.text.indexOf('=') + 1
      edited = splice(text, { from, to: last.offset + last.text.length, text: value })
    } else {
      const end = inside.find((line) => line.text.trim().toLowerCase() === `[${BOOT_BLOCK_END}]`)
      edited = splice(text, inOwnLine(text, end?.offset ?? endOfLine(text, span.end.offset), written))
    }
  }
  return (settingOf(edited, key) === undefined) === (value === undefined) ? edited : undefined
}

function keyOf(line: string): string {
  const key = (line.split('=', 1)[0] ?? '').trim().toLowerCase()
  return BOOT_KEY_ALIASES[key] ?? key
}

/** Returns the effective value of a boot loader setting. */
export function settingOf(text: string, key: string): string | undefined {
  return decodeContext(text).bootBlock.settings.get(key.toUpperCase())
}
