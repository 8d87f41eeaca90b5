import { basename } from 'node:path'
import { parseJson } from '@muster/protocol/encoding/json.ts'
import { maySend, readActivation, readAdmittedStart } from '../../laptop/gate.ts'
import { noteRepair, type Project, type Recipe, tableAt } from '../recipe.ts'

/* What a job needs from the user's environment besides its packages. */

/** An export whose value the shell does not expand. */
const EXPORT = /^export +(\w+)=(["']?)([^$`\n]*)\2$/gm
const MAX_PROGRAMS = 200

/** Adds what `conda env config vars set` has stored, and the exports that the user has added to `bin/activate`. */
export function addStoredVariables(job: Project, { storedVariables }: Recipe, prefix: string): void {
  const ofConda = tableAt(parseJson(readActivation(prefix, 'conda-meta/state')), 'env_vars')
  for (const [name, value] of Object.entries(ofConda))
    if (value !== '***unset***') storedVariables.set(name, `${value}`)
  const isActivatedByJob = job.scan.commands.some((text) => text.includes('/bin/activate'))
  for (const [, name = '', , value] of readActivation(prefix, 'bin/activate').matchAll(EXPORT))
    storedVariables.set(name, isActivatedByJob ? value : undefined)
}

/**
 * Conda's compilers record the environment's path in what they link, and the job's environment has another one.
 * LD_LIBRARY_PATH also affects the system's programs, so it is set only for a job that may use such a binary.
 */
export function addLibraryPath(job: Project, recipe: Recipe, prefix: string): void {
  const texts = [...job.scan.commands, ...job.scan.scripts.map(({ text }) => text)]
  const tokens = new Set(texts.flatMap((text) => text.split(/[^\w.+-]+/)))
  const linked = [...(job.paths ?? [])]
    .filter((path) => (path.endsWith('.so') || tokens.has(basename(path))) && maySend(job, path))
    .slice(0, MAX_PROGRAMS)
    .filter((path) => {
      const start = readAdmittedStart(job, path)
      return start.startsWith('\x7fELF') && start.includes(`${prefix}/lib`)
    })
  noteRepair(recipe, "Adding the environment's libraries to LD_LIBRARY_PATH for", linked)
  if (linked.length > 0)
    recipe.files.set(
      'variables.sh',
      `export LD_LIBRARY_PATH="$CONDA_PREFIX/lib\${LD_LIBRARY_PATH:+:$LD_LIBRARY_PATH}"\n`,
    )
}
