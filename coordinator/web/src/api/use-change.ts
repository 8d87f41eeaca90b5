import { type QueryKey, useMutation, useQueryClient } from '@tanstack/react-query'

/** A mutation that, if it succeeds, stays pending until the queries under `queryKey` are refetched. */
export function useChange<Result, Input = void>(queryKey: QueryKey, mutationFn: (input: Input) => Promise<Result>) {
  const client = useQueryClient()
  return useMutation({ mutationFn, onSuccess: () => client.invalidateQueries({ queryKey }) })
}
