/**
 * The evidence of a failure outlives the record of its job. It therefore has digests of the job and
 * of its tags, by which an erasure finds it.
 */
import { hash } from 'node:crypto'
import type { Tags } from '../../../wire/index.ts'

const DIGEST_CHARACTERS = 10

export function ownerOfFailure(queue: string, id: string, tags: Tags = {}): string[] {
  return [ownerDigest(jobText(queue, id)), ...tagDigests(tags)]
}

export function jobText(queue: string, id: string): string {
  return `${queue} ${id}`
}

export function tagDigests(tags: Tags): string[] {
  return Object.entries(tags).map(([name, value]) => ownerDigest(`\n${name}=${value}`))
}

export function ownerDigest(text: string): string {
  return hash('sha256', text, 'base64url').slice(0, DIGEST_CHARACTERS)
}
