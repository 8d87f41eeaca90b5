import type { ResultOf } from '../cluster/requests.ts'
import type { Delivered } from './deliver-results.ts'
import { formatPaths, type Problem, problemWith } from './problems.ts'

type Collected = Exclude<ResultOf<'collect'>, string>

/** Lists what a job has done on the cluster that no fetch can do to the user's folder. */
export function findUnapplied(collected: Collected): readonly Problem[] {
  const { contested, deletedByTasks, commits, ownFolder, folder } = collected
  return [
    ...problemWith(
      contested,
      (names) => `Several tasks changed ${names}, each in its own copy, so yours is unchanged`,
      `Each version is in ${ownFolder}/TASK/. To let all tasks work in one folder, add --shared-folder.`,
    ),
    ...problemWith(
      deletedByTasks,
      (names) => `Tasks deleted ${names}, each in its own copy, so you still have yours`,
      'Delete them yourself, or let tasks delete your files with --shared-folder.',
    ),
    ...problemWith(
      commits,
      (names) => `The job changed the commits, branches or tags in ${names}, which is never fetched`,
      `Repeat that here. The job's repository stays in ${folder}/kept on the cluster.`,
    ),
  ]
}

/** Lists what a delivery has not done to a folder. @param pathOf - names one of its paths relative to the project */
export function findUndelivered(
  delivered: readonly Delivered[],
  pathOf: (delivery: Delivered, path: string) => string,
): readonly Problem[] {
  const list = (select: (one: Delivered) => readonly string[]) =>
    delivered.flatMap((one) => select(one).map((path) => pathOf(one, path)))
  const savedAs = formatPaths(list(({ conflicts }) => conflicts.map((conflict) => conflict.savedAs)))
  const conflicts = [
    ...problemWith(
      list((one) => one.conflicts.map(({ path }) => path)),
      (names) => `The job wrote ${names} without having your current version, so its own is saved as ${savedAs}`,
      'Keep the version that you want. If jobs do not get yours, as with .musterignore, --accept PATH lets the next one replace it.',
    ),
    ...problemWith(
      list(({ undeleted }) => undeleted),
      (names) => `Kept your ${names}, which you have changed and the job has deleted`,
      'Delete what you no longer need.',
    ),
  ]
  return [
    ...conflicts.map((problem) => ({ ...problem, isConflict: true })),
    ...problemWith(
      list(({ forbidden }) => forbidden),
      (names) => `Results are never written to a repository, an environment or --data: ${names}`,
      'Let the job write to another folder.',
    ),
    ...problemWith(
      list(({ placeholders }) => placeholders),
      (names) => `These results have git's placeholder for a version that was not sent, and are not fetched: ${names}`,
      'Run that git command on this computer.',
    ),
    ...problemWith(
      list(({ above }) => above),
      (names) => `What the job wrote above its folder comes back in ${names}`,
      'Move it from there. To include the folder above in the next job, add --project ..',
    ),
  ]
}
