const ESCAPE = '\u001b'
const RESET = `${ESCAPE}[0m`
/** A control sequence, or any single control character. */
const CONTROL = new RegExp(`${ESCAPE}\\[[0-?]{0,64}[@-~]|\\p{Cc}`, 'gu')
const INCOMPLETE = new RegExp(`${ESCAPE}(\\[[0-?]{0,64})?$`)
const STYLE = new RegExp(`^${ESCAPE}\\[[\\d;:]*m$`)
/** What a progress bar needs to redraw its own line. */
const WITHIN_LINE = new RegExp(`^([\b\t\n\r]|${ESCAPE}\\[\\d*[GK])$`)
const MAX_STYLES = 16

/**
 * Returns a filter for untrusted output that arrives in pieces. Colors and progress bars pass. Other sequences could set
 * the clipboard, type into the shell or erase a warning. No style lasts beyond its piece, so none can hide our own text.
 */
export function createEscapeFilter(): (text: string) => string {
  let rest = ''
  let styles: readonly string[] = []
  return (piece) => {
    const text = rest + piece
    rest = INCOMPLETE.exec(text)?.[0] ?? ''
    const resumed = styles.join('')
    const filtered = text.slice(0, text.length - rest.length).replace(CONTROL, (control) => {
      if (!STYLE.test(control)) return WITHIN_LINE.test(control) ? control : ''
      styles = control === RESET ? [] : [...styles, control].slice(-MAX_STYLES)
      return control
    })
    return resumed + filtered + (styles.length > 0 ? RESET : '')
  }
}
