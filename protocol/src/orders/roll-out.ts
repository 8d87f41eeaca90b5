/** The result of a rollout on one machine. */
export type Rolled<M, T> =
  | { readonly machine: M; readonly isDone: true; readonly result: T }
  | { readonly machine: M; readonly isDone: false; readonly error: unknown }
  /** Skipped, because the first machine failed. */
  | { readonly machine: M; readonly isDone: false; readonly error: undefined }

/** How to change one machine, and how to judge the result. */
export interface RollOutOptions<M, T> {
  readonly change: (machine: M) => Promise<T>
  readonly isSuccess: (result: T) => boolean
  /** Called as each machine finishes. */
  readonly onRolled?: (rolled: Rolled<M, T>) => void
}

/** Number of machines changed concurrently after the first. */
const CONCURRENCY = 5

/** Changes several machines: one canary first, and the rest only if it succeeds. */
export async function rollOut<M, T>(
  machines: readonly M[],
  options: RollOutOptions<M, T>,
): Promise<readonly Rolled<M, T>[]> {
  const [first, ...rest] = machines
  if (first === undefined) return []
  const tried = await change(first, options)
  if (!tried.isDone || !options.isSuccess(tried.result)) {
    return [tried, ...rest.map((machine) => ({ machine, isDone: false, error: undefined }) as const)]
  }
  const rolled = new Map<M, Rolled<M, T>>()
  const waiting = [...rest]
  const worker = async () => {
    for (let next = waiting.shift(); next !== undefined; next = waiting.shift())
      rolled.set(next, await change(next, options))
  }
  await Promise.all(Array.from({ length: CONCURRENCY }, worker))
  return [tried, ...rest.flatMap((machine) => rolled.get(machine) ?? [])]
}

async function change<M, T>(machine: M, options: RollOutOptions<M, T>): Promise<Rolled<M, T>> {
  const rolled = await options.change(machine).then(
    (result) => ({ machine, isDone: true, result }) as const,
    (error: unknown) => ({ machine, isDone: false, error }) as const,
  )
  options.onRolled?.(rolled)
  return rolled
}
