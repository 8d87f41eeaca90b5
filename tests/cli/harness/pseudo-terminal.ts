import { dirname } from 'node:path'
import { type Ended, startProgram } from '../../program.ts'

/** A terminal prompt and the user's reply. */
export interface Reply {
  /** The text at the end of the prompt. */
  readonly prompt: string
  /** Typed with Enter; `^C` presses Ctrl-C. */
  readonly typed: string
}

const PYTHON = '/usr/bin/python3'

/** Runs argv on a pseudo-terminal, types each reply after its prompt, and copies the terminal's output. */
const SCRIPT = `
import json, os, pty, sys
replies, argv = json.loads(sys.argv[1]), sys.argv[2:]
pid, fd = pty.fork()
if pid == 0:
    os.execvp(argv[0], argv)
seen = ""
while True:
    try:
        chunk = os.read(fd, 4096)
    except OSError:
        break
    if not chunk:
        break
    text = chunk.decode("utf-8", "replace")
    sys.stdout.write(text)
    seen += text
    if replies and replies[0]["prompt"] in seen:
        typed = replies.pop(0)["typed"]
        os.write(fd, b"\\x03" if typed == "^C" else typed.encode() + b"\\n")
        seen = ""
sys.exit(os.waitstatus_to_exitcode(os.waitpid(pid, 0)[1]))
`

/** Runs a program on a terminal. The result's `stdout` is the terminal's output. */
export async function runInTerminal(
  argv: readonly string[],
  env: Readonly<Record<string, string>>,
  replies: readonly Reply[],
): Promise<Ended> {
  const path = `${dirname(process.execPath)}:/usr/bin:/bin`
  const args = ['-c', SCRIPT, JSON.stringify(replies), ...argv]
  return await startProgram(PYTHON, args, { env: { ...env, PATH: path } }).ended
}

/** A control sequence with its number and letter, or one character. */
const PIECES = new RegExp(`${String.fromCharCode(27)}\\[\\??([\\d;]*)([A-Za-z])|[^]`, 'g')

/** Renders output as a tall screen would show it. Cursor moves and erasures are applied, and colors are dropped. */
export function screenAfter(written: string): string {
  const lines = ['']
  let row = 0
  let column = 0
  const edit = (change: (line: string) => string) => {
    lines[row] = change((lines[row] ?? '').padEnd(column))
  }
  for (const [piece, count, command] of written.matchAll(PIECES)) {
    const steps = Number(count || 1)
    if (command === 'G') column = steps - 1
    else if (command === 'A') row = Math.max(0, row - steps)
    else if (command === 'J' || command === 'K') {
      edit((line) => line.slice(0, column))
      if (command === 'J') lines.length = row + 1
    } else if (piece === '\r') column = 0
    else if (piece === '\n') row += 1
    else if (command === undefined) {
      edit((line) => line.slice(0, column) + piece + line.slice(column + 1))
      column += 1
    }
  }
  return lines.map((line) => line?.trimEnd() ?? '').join('\n')
}
