import type { ContextChange, NewContext, NewContextVersion } from '@muster/protocol/wire/contexts/contexts.ts'
import { useMutation, useQueryClient } from '@tanstack/react-query'
import { sendToFollowers } from '../orders/send-to-followers.ts'
import { api } from './api.ts'
import { contextQuery } from './queries.ts'

/** Creates a context with its first version. */
export function useCreateContext() {
  const client = useQueryClient()
  return useMutation({
    mutationFn: (context: NewContext) => api.contexts.create(context),
    onSuccess: (created) => {
      client.setQueryData(contextQuery(created.value.id).queryKey, created)
      return client.invalidateQueries({ queryKey: ['contexts'] })
    },
  })
}

/** Input for saving a new version of a context. */
interface SaveVersionInput {
  readonly version: NewContextVersion
  /** The plain text, which is sent to machines that follow the context. */
  readonly text: string
  /** ETag of the context that the edit is based on. */
  readonly etag: string
}

/** Saves a new version. Fails with `precondition-failed` if someone else saved one in the meantime. */
export function useSaveVersion(id: string) {
  const client = useQueryClient()
  return useMutation({
    mutationFn: async ({ version, text, etag }: SaveVersionInput) => {
      const saved = await api.contexts.saveVersion(id, version, etag)
      await sendToFollowers(client, saved.value, text)
      return saved
    },
    onSuccess: (saved) => {
      client.setQueryData(contextQuery(id).queryKey, saved)
      return client.invalidateQueries({ queryKey: ['contexts'] })
    },
  })
}

/** Changes a context's name or description. */
export function useChangeContext(id: string) {
  const client = useQueryClient()
  return useMutation({
    mutationFn: ({ change, etag }: { change: ContextChange; etag: string }) => api.contexts.change(id, change, etag),
    onSuccess: (changed) => {
      client.setQueryData(contextQuery(id).queryKey, changed)
      return client.invalidateQueries({ queryKey: ['contexts'] })
    },
  })
}

/** Deletes a context with all its versions. */
export function useDeleteContext(id: string) {
  const client = useQueryClient()
  return useMutation({
    mutationFn: (etag: string) => api.contexts.remove(id, etag),
    onSuccess: () => {
      client.removeQueries({ queryKey: ['contexts', 'one', id] })
      client.removeQueries({ queryKey: ['contexts', 'versions', id] })
      client.removeQueries({ queryKey: ['version-text', id] })
      return client.invalidateQueries({ queryKey: ['contexts', 'list'] })
    },
  })
}
