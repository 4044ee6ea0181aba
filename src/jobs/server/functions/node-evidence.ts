/** How a node reaches the evidence of its cluster, when it erases. */
import type { FabricHost, SystemHost } from '../../../cluster/contract/index.ts'
import { ownCall, ownCaller } from '../../../core/rpc/index.ts'
import { localEvidencePairs } from '../../../core/storage/index.ts'
import type { ErrorSurvey } from '../../../core/telemetry/index.ts'
import { type FunctionEntry, RawJson, REPORT_FUNCTION } from '../../../core/wire/index.ts'
import type { PostgresQueueStorage } from '../../storage/index.ts'
import {
  type EvidencePlaces,
  type EvidenceRequest,
  eraseEvidence,
} from '../erasure/evidence-erasure.ts'
import { requestEvidenceErasure } from '../erasure/evidence-requests.ts'
import { queueStorageOf } from '../front/queue-storage.ts'

/** A node may first have to load its monitoring, and reads the history of 30 days. */
const SURVEY_MS = 60_000
/** A node rewrites its whole file before it answers. */
const ERASURE_MS = 600_000

/** Like `eraseEvidence`. A passive node has no links, so it asks the others as a client does. */
export async function eraseEvidenceFromNode(
  host: SystemHost,
  fabric: FabricHost | undefined,
  request: EvidenceRequest,
): Promise<boolean> {
  if (!host.isPassive) return eraseEvidence(request, await placesOf(host, fabric))
  const own = host.work?.erasures.holder
  await eraseEvidence(request, {
    pairs: undefined,
    surveyNodes: async (work) => (own ? [await own.survey(work)] : []),
    async eraseAtNodes(erasure) {
      await own?.erase(erasure)
      return []
    },
  })
  return requestEvidenceErasure(host.env, (host.storage() as PostgresQueueStorage).shared, request)
}

async function placesOf(host: SystemHost, fabric: FabricHost | undefined): Promise<EvidencePlaces> {
  const { env, settings, work } = host
  const own = work?.erasures.holder
  const storage = queueStorageOf(host)
  const database = storage && 'shared' in storage ? storage.shared.evidence : undefined
  const others = (fabric?.catalog.functionsNamed(REPORT_FUNCTION) ?? []).filter(
    ({ cluster_id, node_id }) => cluster_id === settings.clusterId && node_id !== host.nodeId(),
  )

  /**
   * Resolves with undefined if the node does not answer, and with null if it has no such answer.
   */
  async function ask<T>(entry: FunctionEntry, name: string, question: object, limitMs: number) {
    if (fabric === undefined || fabric.nodeProblem(entry.node_id) !== undefined) return undefined
    const call = ownCall(env, ownCaller(settings.clusterId), REPORT_FUNCTION, limitMs)
    const args = [name, JSON.stringify(question)]
    const given = await fabric.callNode(entry, { args }, call).catch(() => undefined)
    const answer = given instanceof RawJson ? given.parse() : given
    return typeof answer === 'string' ? (JSON.parse(answer) as T | null) : undefined
  }

  /** A replica that has ended has left its evidence in the database. */
  const hasEnded = (node: string) =>
    database !== undefined && fabric?.nodeProblem(node) !== undefined

  function problemOf(node: string, given?: string | null): string {
    const why =
      given ?? fabric?.nodeProblem(node)?.text ?? 'it has not answered, or needs an upgrade'
    return `node ${node} may still have its errors as evidence (${why})`
  }

  // A node without monitoring may still have the evidence of its earlier runs.
  const ownPairs = own || !storage ? undefined : storage.keys
  return {
    pairs:
      (await database?.pairs()) ??
      (ownPairs && localEvidencePairs(ownPairs, () => env.clock.wall() * 1000)),
    async surveyNodes(erased) {
      const asked = others.map(async (entry) => {
        const survey = await ask<ErrorSurvey>(entry, 'surveyErrors', erased, SURVEY_MS)
        return survey !== undefined || hasEnded(entry.node_id) ? survey : problemOf(entry.node_id)
      })
      return (await Promise.all([own?.survey(erased), ...asked])).flatMap((one) => one ?? [])
    },
    async eraseAtNodes(erasure) {
      await own?.erase(erasure)
      const answers = new Map<string, string | null | undefined>()
      const holders = await database?.holders()
      for (const node of holders ?? []) if (node !== host.nodeId()) answers.set(node, undefined)
      await Promise.all(
        others.map(async (entry) => {
          const answer = await ask<string>(entry, 'eraseErrors', erasure, ERASURE_MS)
          if (!hasEnded(entry.node_id)) answers.set(entry.node_id, answer)
        }),
      )
      return [...answers].flatMap(([node, answer]) =>
        answer === '' ? [] : problemOf(node, answer),
      )
    },
  }
}
