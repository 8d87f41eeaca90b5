import { Alert } from '@mantine/core'
import { IconEyeOff } from '@tabler/icons-react'
import type { UseQueryResult } from '@tanstack/react-query'
import type { ReactNode } from 'react'
import { isGone } from '../api/gone.ts'
import { Loading } from './loading.tsx'
import { ProblemAlert } from './problem-alert.tsx'

interface QueryViewProps<T> {
  readonly query: UseQueryResult<T>
  /** What is loaded, for screen readers and the error's heading. */
  readonly what: string
  /** Goes on with its data when the thing is gone: somebody is typing. @default false */
  readonly isHeld?: boolean
  readonly children: (data: T) => ReactNode
}

/** Shows a query: place holder, error with "try again", or its data; data already there stays during a failed refresh. */
export function QueryView<T>({ query, what, isHeld = false, children }: QueryViewProps<T>) {
  if (query.data !== undefined && (isHeld || !isGone(query))) return children(query.data)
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
