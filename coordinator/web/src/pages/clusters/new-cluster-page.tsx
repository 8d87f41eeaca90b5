import { Button, FileButton, Group, Text } from '@mantine/core'
import { type ImportNote, isCernvmOnlineCluster } from '@muster/clusters/definition/import-cernvm-online.ts'
import { decodeClusterFile, MAX_DEFINITION_CHARS } from '@muster/clusters/definition/parse-definition.ts'
import { unavailableReason } from '@muster/clusters/planning/fetch-catalogs.ts'
import { copyDefinition } from '@muster/clusters/sharing/copy-definition.ts'
import { decodeText, TextError } from '@muster/protocol/encoding/text.ts'
import { referenceOf } from '@muster/protocol/wire/accounts/sharing.ts'
import type { Cluster } from '@muster/protocol/wire/clusters/clusters.ts'
import { OWN_CLOUD } from '@muster/protocol/wire/clusters/own-machines.ts'
import { IconUpload } from '@tabler/icons-react'
import { queryOptions, useQuery } from '@tanstack/react-query'
import { useNavigate, useSearch } from '@tanstack/react-router'
import { useEffect, useMemo, useState } from 'react'
import { catalogQuery, cloudsQuery } from '../../api/cloud-queries.ts'
import { useCreateCluster } from '../../api/cluster-mutations.ts'
import { clusterQuery, sessionQuery } from '../../api/queries.ts'
import { cheapestCloud } from '../../clusters/definition/cheapest-cloud.ts'
import { DefinitionEditor } from '../../clusters/definition/definition-editor.tsx'
import { ImportNotes, ImportOldCluster } from '../../clusters/definition/import-old-cluster.tsx'
import { READY_CLUSTERS, SIMULATED_CLUSTER } from '../../clusters/definition/ready-clusters.ts'
import { type Creator, startingText } from '../../clusters/definition/starting-text.ts'
import { LeaveGuard } from '../../contexts/editing/leave-guard.tsx'
import { useDraft } from '../../drafts/use-draft.ts'
import { Choices } from '../../shell/choices.tsx'
import { Page } from '../../shell/page.tsx'
import { ProblemAlert } from '../../shell/problem-alert.tsx'
import { QueryView } from '../../shell/query-view.tsx'
import { useSaveKey } from '../../shell/use-save-key.ts'

const DEFAULT_TEMPLATE = 'slurm'

const creatorQuery = queryOptions({
  queryKey: ['cluster-creator'],
  queryFn: async ({ client }): Promise<Creator> => {
    const [session, listed] = await Promise.all([client.ensureQueryData(sessionQuery), client.fetchQuery(cloudsQuery)])
    // Own machines are added by pairing. A cloud that was added later is usually the one for the overflow.
    const clouds = listed
      .filter(({ name }) => name !== OWN_CLOUD)
      .toSorted((left, right) => Date.parse(left.createdAt) - Date.parse(right.createdAt))
    const usable = clouds.filter((one) => one.owner === undefined && unavailableReason(one) === undefined)
    const targets = await Promise.all(
      usable.map(async ({ id, name, report }) => {
        const { catalog } = (await client.fetchQuery(catalogQuery(id))) ?? {}
        return catalog === undefined ? [] : [{ cloud: name, catalog, driver: report?.driver ?? '' }]
      }),
    )
    const hasOnlyProcesses = clouds.length > 0 && clouds.every(({ report }) => report?.driver === 'process')
    return {
      login: session?.account.login ?? '',
      clouds,
      hasOnlyProcesses,
      target: cheapestCloud(targets.flat()),
    }
  },
  // The form is filled in once, so it must not start from an earlier visit's clouds.
  gcTime: 0,
})

/** `/clusters/new`; with `?from=ID`, it starts from a market entry or a shared cluster. */
export function NewClusterPage() {
  const { from } = useSearch({ from: '/signed-in/clusters/new' })
  const creatorResult = useQuery(creatorQuery)
  const source = useQuery({ ...clusterQuery(from ?? ''), enabled: from !== undefined })
  return (
    <Page title="New cluster" lead="Nothing launches until you have reviewed the plan." width={1200}>
      <QueryView query={creatorResult} what="clouds">
        {(creator) =>
          from === undefined ? (
            <NewCluster creator={creator} />
          ) : (
            <QueryView query={source} what="cluster" keepsData>
              {({ value }) => <NewCluster key={from} creator={creator} source={value} />}
            </QueryView>
          )
        }
      </QueryView>
    </Page>
  )
}

function templateText(name: string, creator: Creator): string {
  const template = creator.hasOnlyProcesses ? SIMULATED_CLUSTER : READY_CLUSTERS.find((one) => one.name === name)
  const { cluster } = decodeClusterFile(template?.text ?? '')
  if (cluster === undefined) throw new Error(`the template ${name} is missing or invalid`)
  return startingText(cluster, creator)
}

function blankText(creator: Creator): string {
  return startingText(
    { name: 'my-cluster', services: [{ name: 'server', kind: 'singleton' }], clouds: [{ name: 'my-cloud' }] },
    creator,
  )
}

function copyText(source: Cluster, creator: Creator): string {
  return startingText({ name: source.name, ...copyDefinition(source) }, creator)
}

function NewCluster({ creator, source }: { readonly creator: Creator; readonly source?: Cluster }) {
  const draft = useDraft(source === undefined ? 'new cluster' : `copy of ${source.id}`)
  const [initial] = useState(() => (source ? copyText(source, creator) : templateText(DEFAULT_TEMPLATE, creator)))
  const [text, setText] = useState(draft.found?.['text'] ?? initial)
  const [fileProblem, setFileProblem] = useState<string>()
  const [notes, setNotes] = useState<readonly ImportNote[]>([])
  const isOld = useMemo(() => isCernvmOnlineCluster(text), [text])
  const decoded = useMemo(() => decodeClusterFile(text), [text])
  const { cluster } = decoded
  const create = useCreateCluster()
  const navigate = useNavigate()

  const isDirty = !create.isSuccess && text !== initial
  useEffect(() => draft.keep(isDirty ? { text } : undefined), [draft, isDirty, text])

  const read = async (file: File) => {
    const isTooLarge = file.size > MAX_DEFINITION_CHARS
    setFileProblem(isTooLarge ? `${file.name} is too large for a definition.` : undefined)
    if (isTooLarge) return
    try {
      setText(decodeText(await file.bytes(), file.name))
    } catch (error) {
      setFileProblem(error instanceof TextError ? `${error.message}. ${error.hint}` : `${file.name} cannot be read.`)
    }
  }
  const { isPending, error } = create
  const open = async (id: string) => {
    draft.keep(undefined)
    await navigate({ to: '/clusters/$id', params: { id }, search: {}, ignoreBlocker: true })
  }
  const save = async () => {
    if (cluster === undefined || isPending) return
    const created = await create.mutateAsync(cluster)
    await open(created.value.id)
  }
  const take = (definition: string, found: readonly ImportNote[]) => {
    setText(definition)
    setNotes(found)
  }
  const trySave = () => void save().catch(() => undefined)
  useSaveKey(trySave)
  const header =
    source === undefined ? (
      <>
        <Group gap="xs">
          <Text size="sm">Pick a template, or start from</Text>
          <Button size="xs" variant="default" onClick={() => take(blankText(creator), [])}>
            A blank cluster
          </Button>
          <FileButton onChange={(file) => file !== null && void read(file)}>
            {(props) => (
              <Button {...props} size="xs" variant="default" leftSection={<IconUpload size={14} />}>
                A file…
              </Button>
            )}
          </FileButton>
          {fileProblem !== undefined && (
            <Text c="red" size="sm" role="alert">
              {fileProblem}
            </Text>
          )}
        </Group>
        <Choices
          choices={creator.hasOnlyProcesses ? [SIMULATED_CLUSTER] : READY_CLUSTERS}
          onChoose={({ name }) => take(templateText(name, creator), [])}
        />
        {creator.hasOnlyProcesses && (
          <Text size="sm" c="dimmed">
            The machines in your clouds are only processes. The Slurm and HTCondor templates need a cloud with real
            machines.
          </Text>
        )}
        {isOld && <ImportOldCluster text={text} onImport={take} />}
        {notes.length > 0 && <ImportNotes notes={notes} />}
      </>
    ) : (
      <Text size="sm">
        Based on <b>{referenceOf(source)}</b>, version {source.version}.
      </Text>
    )
  return (
    <>
      <LeaveGuard isDirty={isDirty} onLeave={() => draft.keep(undefined)} />
      <DefinitionEditor
        text={text}
        decoded={isOld ? { cluster, diagnostics: [] } : decoded}
        onChange={setText}
        onDeployed={({ id }) => void open(id)}
        header={header}
        notice={error !== null && <ProblemAlert error={error} />}
        buttons={
          <Button variant="default" loading={isPending} disabled={cluster === undefined} onClick={trySave}>
            Save without launching
          </Button>
        }
      />
    </>
  )
}
