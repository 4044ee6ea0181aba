/** Reports work that waits for an encryption key, and values that are stored without encryption. */

import {
  commands,
  type Examination,
  type FactsOf,
  factsOf,
  rule,
  subjects,
  UNSERVED_CASES,
} from '../../../core/telemetry/index.ts'
import { workflowOfQueue } from '../../../core/wire/index.ts'
import { ENCRYPTION_REMEDIES, type EncryptionFault, encryptionFaultText } from '../../wire/index.ts'
import type { Queue } from '../front/queue.ts'
import type { QueueListFacts } from './doctor-rules.ts'
import { delaysIn } from './limit-doctor.ts'

const { flag, listOf, optional, record, text, time } = factsOf

const keyFault = record({ queue: text, key: text, fault: text, example: text, since: time })
const plainWork = record({ queue: text, example: text })

export const encryptionFacts = {
  encrypts: optional(flag),
  key_faults: optional(listOf(keyFault)),
  unencrypted: optional(listOf(plainWork)),
}

export interface EncryptionFacts {
  readonly encrypts?: boolean
  readonly key_faults?: readonly FactsOf<typeof keyFault>[]
  readonly unencrypted?: readonly FactsOf<typeof plainWork>[]
}

const LISTED_MAX = 20

export function encryptionFactsOf(queues: readonly Queue[]): EncryptionFacts {
  const all = queues.map(({ encryption }) => encryption.cipher.faults)
  const faults = all.flatMap((one) => one.list()).slice(0, LISTED_MAX)
  const unencrypted = all.flatMap((one) => one.unencrypted() ?? []).slice(0, LISTED_MAX)
  return {
    ...(faults.length > 0 && { key_faults: faults }),
    ...(unencrypted.length > 0 && { unencrypted }),
  }
}

function workOf(queue: string): string {
  const workflow = workflowOfQueue(queue)
  return workflow === undefined ? `Messages of queue '${queue}'` : `Runs of workflow '${workflow}'`
}

/** A ciphertext shows that two secrets differ, but not which of them is the right one. */
function remedyFor(fault: EncryptionFault, key: string, node: string): string {
  if (fault === 'key_required')
    return `${ENCRYPTION_REMEDIES[fault]}. Then send the refused work again.`
  if (fault === 'key_wrong')
    return `If ${node} still reads older work, keep its secret, because another would lock that work. Then give the sender that secret for '${key}', and send the waiting work again. Otherwise restore the secret that ${node} had, and the work continues by itself.`
  return `${ENCRYPTION_REMEDIES[fault]}. Stored work waits without using its attempts, and then continues by itself.`
}

const keyUnusable = rule({
  code: 'encryption_key_unusable',
  find: (exam: Examination<EncryptionFacts>) =>
    exam.nodes.flatMap((by) =>
      (by.key_faults ?? [])
        .filter(({ fault }) => Object.hasOwn(ENCRYPTION_REMEDIES, fault))
        .map((one) => ({ ...one, fault: one.fault as EncryptionFault, by, node: by.node_id })),
    ),
  severity: 'critical',
  subject: ({ key, queue }) => `${queue} ${key}`,
  subjects: ({ by, queue }) => [subjects.queue(by.cluster_id, queue)],
  since: ({ since }) => since,
  causes: ({ by, queue }) => delaysIn(by.cluster_id, [queue]),
  explainsCases: UNSERVED_CASES,
  summary: ({ by, fault, key, queue }) =>
    fault === 'key_required'
      ? `Node ${by.node_id} refuses new work for queue '${queue}', because it ${encryptionFaultText(fault, key)}.`
      : `${workOf(queue)} cannot go on at node ${by.node_id}, because it ${encryptionFaultText(fault, key)}${fault === 'key_wrong' ? ', or their sender had' : ''}.`,
  evidence: ({ by, example }) => [`${by.node_id}: the latest case is ${example}`],
  remedy: ({ by, fault, key }) => remedyFor(fault, key, by.node_id),
  command: ({ by, queue }) => commands.queueInfo(queue, by.node_id),
})

const incomplete = rule({
  code: 'encryption_incomplete',
  find: (exam: Examination<EncryptionFacts & QueueListFacts>) =>
    exam.nodes.flatMap((by) => {
      const other = exam.nodes.find((one) => one.encrypts && one.cluster_id === by.cluster_id)
      const [plain] = by.unencrypted ?? []
      const queue = by.encrypts ? plain?.queue : other && by.queues?.[0]?.name
      return queue === undefined ? [] : [{ by, node: by.node_id, other, plain, queue }]
    }),
  severity: 'warning',
  subjects: ({ by, queue }) => [subjects.queue(by.cluster_id, queue)],
  summary: ({ by, plain, queue }) =>
    plain === undefined
      ? `Node ${by.node_id} stores values without encryption, although other nodes of its cluster encrypt them.`
      : `${workOf(queue)} are stored without encryption, because the process that sends them has no keys.`,
  evidence: ({ by, other, plain }) => [
    plain === undefined
      ? `${other?.node_id}: has the option encryption, and ${by.node_id} has not`
      : `${by.node_id}: has delivered ${plain.example}, which is new and not encrypted`,
  ],
  remedy:
    'Give the option encryption to every node that has queues, and to every client of mpreg/postgres.',
  command: ({ by, queue }) => commands.queueInfo(queue, by.node_id),
})

export const encryptionRules = [keyUnusable, incomplete]
