/** Builds subjects: the parts of a summary that link to their own page. */
import type { Subject } from '../../wire/index.ts'

/** @param text The text as it appears in the sentence. Defaults to the id. */
type Named = (id: string, text?: string) => Subject

const named =
  (kind: Subject['kind']): Named =>
  (id, text = id) => ({ kind, id, text })

export const subjects = {
  node: named('node'),
  cluster: named('cluster'),
  function: named('function'),
  topic: named('topic'),
  queue: (clusterId: string, name: string): Subject => ({
    kind: 'queue',
    id: `${clusterId}/${name}`,
    text: name,
  }),
  /** Returns the subject for a cluster, or an empty list if the cluster is unknown. */
  clusters: (id: string | undefined): readonly Subject[] =>
    id === undefined ? [] : [{ kind: 'cluster', id, text: id }],
} as const
