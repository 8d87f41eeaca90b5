/** Result of a roll-out on one machine. */
export type Rolled<M, T> =
  | { readonly machine: M; readonly isDone: true; readonly result: T }
  | { readonly machine: M; readonly isDone: false; readonly error: unknown }
  /** Left as it was, since the first one did not succeed. */
  | { readonly machine: M; readonly isDone: false; readonly error: undefined }

/** Change of one machine, and the test of its success. */
export interface RollOutOptions<M, T> {
  readonly change: (machine: M) => Promise<T>
  readonly isSuccess: (result: T) => boolean
  /** Told of each machine as it ends. */
  readonly onRolled?: (rolled: Rolled<M, T>) => void
}

/** Machines that are changed at the same time, after the first. */
const AT_ONCE = 5

/** Changes several machines: one first, and the rest only after its success. */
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
  await Promise.all(Array.from({ length: AT_ONCE }, worker))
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
