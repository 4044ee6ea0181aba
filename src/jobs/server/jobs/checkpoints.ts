/**
 * Stores the checkpoints of steps as parts named `GENERATION/STEP/VERSION`. A part is written only
 * once, so a save adds a version and then deletes the lower ones. The highest version counts, which
 * makes a write harmless that arrives after a later one.
 */

import { createHash } from 'node:crypto'
import { JOB_PARTS, numberedPart } from '../../storage/index.ts'
import { type CheckpointAnswer, ENCRYPTED_PART, JOB_PLACE_MAX } from '../../wire/index.ts'
import type { JobStore } from '../front/jobs/job-store.ts'
import { isInFlight, type StepClaim } from '../front/jobs/step-store.ts'
import type { Queue } from '../front/queue.ts'

export interface CheckpointAddress {
  readonly generation: number
  readonly step: string
}

const VERSION_DIGITS = 16

/** It also deletes the checkpoints that earlier generations of the run have left. */
export async function readCheckpoint(
  { encryption, jobs }: Pick<Queue, 'encryption' | 'jobs'>,
  claim: StepClaim,
  address: CheckpointAddress,
): Promise<CheckpointAnswer> {
  const { id } = claim
  const prefix = prefixOf(address)
  const names = (await jobs.partSizes(id, JOB_PARTS.checkpoint)).map(({ name }) => name)
  const own = names.filter((name) => name.startsWith(prefix))
  const latest = (await jobs.parts(id, prefix, own.at(-2) ?? '')).at(-1)
  if (latest?.value.startsWith(ENCRYPTED_PART))
    await encryption.keys.giveBack(claim, encryption.cipher.refusal(id, latest.value.slice(1)))
  const { is_held, now } = await jobs.steps.history(id, JOB_PLACE_MAX, JOB_PLACE_MAX, claim)
  if (is_held !== true) return { is_held: false, version: 0 }
  const stale = names.filter((name) => name < generationPrefix(address))
  if (stale.length > 0) await jobs.removeParts(stale.map((name) => ({ id, name })))
  // The time lets this attempt outrank a write of the previous one that is still being committed.
  const stored = Number(latest?.name.slice(prefix.length) ?? 0)
  return { is_held, version: Math.max(stored, Math.floor(now * 1e6)), text: latest?.value }
}

export async function writeCheckpoint(
  jobs: JobStore,
  claim: StepClaim,
  address: CheckpointAddress,
  { text, version }: { readonly text: string; readonly version: number },
): Promise<CheckpointAnswer> {
  const { id } = claim
  const prefix = prefixOf(address)
  const own = prefix + String(version).padStart(VERSION_DIGITS, '0')
  await jobs.addParts([{ id, name: own, value: text }], claim)
  // A delivery that is in flight now was also in flight during the write.
  const [is_held, parts] = await Promise.all([
    isInFlight(jobs.steps, claim),
    jobs.partSizes(id, prefix),
  ])
  const older = parts.filter(({ name }) => name < own)
  if (is_held && older.length > 0) await jobs.removeParts(older.map(({ name }) => ({ id, name })))
  return { is_held, version }
}

/** Call it when the step has completed. One that has failed keeps its checkpoint for a retry. */
export async function deleteCheckpoint(
  jobs: JobStore,
  id: string,
  address: CheckpointAddress,
): Promise<void> {
  const parts = await jobs.partSizes(id, prefixOf(address))
  if (parts.length > 0) await jobs.removeParts(parts.map(({ name }) => ({ id, name })))
}

function generationPrefix({ generation }: CheckpointAddress): string {
  return `${numberedPart(JOB_PARTS.checkpoint, generation)}/`
}

/** The name of a step may have characters that the name of a part cannot have. */
function prefixOf(address: CheckpointAddress): string {
  const hash = createHash('sha256').update(address.step).digest('base64url')
  return `${generationPrefix(address)}${hash}/`
}
