import { Alert } from '@mantine/core'
import { IconEyeOff } from '@tabler/icons-react'
import type { UseQueryResult } from '@tanstack/react-query'
import type { ReactNode } from 'react'
import { isGone } from '../api/gone.ts'
import { Loading } from './loading.tsx'
import { ProblemAlert } from './problem-alert.tsx'

interface QueryViewProps<T> {
  readonly query: UseQueryResult<T>
  /** Noun for the data, used in the loading label and the error title. */
  readonly what: string
  /** Keeps showing the data after the resource is gone, so that edits in progress are not lost. @default false */
  readonly keepsData?: boolean
  readonly children: (data: T) => ReactNode
}

/**
 * Renders a query's loading state, its error with a retry button, or its data. Existing data stays visible if a refresh
 * fails.
 */
export function QueryView<T>({ query, what, keepsData = false, children }: QueryViewProps<T>) {
  if (query.data !== undefined && (keepsData || !isGone(query))) return children(query.data)
  if (isGone(query)) return <Gone what={what} wasThere={query.data !== undefined} />
  if (query.isError) {
    return (
      <ProblemAlert error={query.error} title={`Could not load the ${what}`} onRetry={() => void query.refetch()} />
    )
  }
  return <Loading what={what} />
}

function Gone({ what, wasThere }: { readonly what: string; readonly wasThere: boolean }) {
  return (
    <Alert
      color="yellow"
      variant="light"
      icon={<IconEyeOff />}
      title={wasThere ? `This ${what} is no longer available` : `Could not find this ${what}`}
      role="alert"
    >
      {wasThere ? 'It was just deleted, or your access was removed.' : 'It was deleted, or it is not shared with you.'}
    </Alert>
  )
}
