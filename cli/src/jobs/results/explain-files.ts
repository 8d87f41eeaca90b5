import { existsSync } from 'node:fs'
import { basename, join } from 'node:path'
import { printable } from '@muster/protocol/encoding/printable.ts'
import { pathsIn, readStart } from '../laptop/inspect-file.ts'
import type { RunRecord } from '../submit/run-record.ts'

/** The next step for a job that uses paths above its folder. */
export const RUN_FROM_TOP = `Only this folder is copied. To use "..", start from the project's top folder: bash -c 'cd FOLDER && …'`

/** Returns the next step if a job failed because its files differ from the laptop's. @param output - its end; untrusted */
export function explainFileFailure(
  { folder, command, options }: Pick<RunRecord, 'folder' | 'command' | 'options'>,
  output: string,
): string | undefined {
  const program = command.find((arg) => arg.startsWith('./') || arg.endsWith('.sh'))
  const isMissing = /No such file|not found|does not exist/i.test(output)
  if (/Exec format error|cannot execute binary file|version `GLIBC/.test(output))
    return "A program was built for another system. List it in .musterignore, and build it in the job: bash -c 'make && …'"
  if (program !== undefined && isMissing) {
    if (/^#!.*\r\n/.test(readStart(join(folder, program))))
      return printable(`${program} has the line endings of Windows. Convert it with dos2unix.`)
    const review = pathsIn(folder).findLast(
      (path) => basename(path).startsWith('.muster-review-') && existsSync(join(path, program)),
    )
    if (review !== undefined && !existsSync(join(folder, program)))
      return printable(
        `${program} was set aside in ${basename(review)}. Take it from there, or build it in this job: bash -c 'make && …'`,
      )
  }
  if (isMissing && /(^|[\s'"‘])\.\.\//.test(output)) return RUN_FROM_TOP
  if (output.includes('Invalid cross-device link'))
    return 'A task cannot rename a folder that was uploaded. Use mv or shutil.move, which copy it instead.'
  const denied = output.split('\n').findLast((line) => /Permission denied|Read-only file system/.test(line))
  const data = options.data?.find((path) => denied?.includes(basename(path)))
  return data && printable(`${data} is read-only, because jobs share what --data names. Write to another folder.`)
}
