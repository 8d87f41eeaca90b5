/** Parses a Slurm job ID such as `7_[1-50%5]` into its number of tasks, and how many may run at once. */
export function parseArray(id: string): { readonly tasks: number; readonly limit: number } {
  const [, ranges = '0', limit = 'Infinity'] = /_\[([\d,:-]+)(?:%(\d+))?\]$/.exec(id) ?? []
  const tasks = ranges.split(',').reduce((sum, range) => {
    const [, first = '0', last = first, step = '1'] = /^(\d+)(?:-(\d+))?(?::(\d+))?$/.exec(range) ?? []
    return sum + Math.floor((Number(last) - Number(first)) / Math.max(1, Number(step))) + 1
  }, 0)
  return { tasks, limit: Number(limit) }
}
