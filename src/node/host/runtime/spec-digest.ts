/**
 * Returns the digest of a function's specification, which every implementation computes in the same
 * way.
 */
import { createHash } from 'node:crypto'
import type { RpcSpec } from '../../../core/rpc/index.ts'
import { canonicalJson } from '../../../core/wire/index.ts'

export function specDigest(spec: Omit<RpcSpec, 'spec_digest'>): string {
  return createHash('sha256').update(canonicalJson(spec)).digest('hex')
}
