import { basename, join } from 'node:path'
import { printable } from '@muster/protocol/encoding/printable.ts'
import { readStart } from '@muster/runtime/workstation/inspect-file.ts'
import type { RunRecord } from '../submit/run-record.ts'
import { namesLaptopPath } from '../submit/same-path.ts'

/** The next step for a job that uses paths above its folder. */
export const WIDEN_PROJECT =
  'Only the project is copied. To include a folder above it, start there: bash -c "cd FOLDER && …"'

/** Returns the next step if a job failed because its files differ from the laptop's. @param output - its end; untrusted */
export function explainFileFailure(
  { folder, root = folder, command, options }: Pick<RunRecord, 'folder' | 'root' | 'command' | 'options'>,
  output: string,
): string | undefined {
  const program = command.find((arg) => arg.startsWith('./') || arg.endsWith('.sh'))
  const isMissing = /No such file|not found|does not exist/i.test(output)
  if (/Exec format error|cannot execute binary file|version `GLIBC|while loading shared libraries/.test(output))
    return 'A program was built for another system. List it in .musterignore, and build it in a job: muster run -- make'
  if (program !== undefined && isMissing && /^#!.*\r\n/.test(readStart(join(folder, program))))
    return printable(`${program} has the line endings of Windows. Convert it with dos2unix.`)
  if (options.samePath !== true && namesLaptopPath(root, output))
    return "The job has used this computer's path of the project. To run it at that path, add --same-path."
  if (isMissing && /(^|[\s'"‘])\.\.\//.test(output))
    return `Add what the job reads from outside the project with --data ../PATH`
  if (output.includes('Invalid cross-device link'))
    return 'A task cannot rename a folder that was uploaded. Use mv or shutil.move, which copy it instead.'
  const denied = output.split('\n').findLast((line) => /Permission denied|Read-only file system/.test(line))
  const data = options.data?.find((path) => denied?.includes(basename(path)))
  return data && printable(`${data} is read-only, because jobs share what --data names. Write to another folder.`)
}
