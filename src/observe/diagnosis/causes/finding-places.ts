/**
 * Gives a finding its `place`, which is a part of the id of its problem. A fault must keep that id
 * when a second fault in the same work begins or ends, or else it would page again.
 */
import type { Finding } from '../../../core/telemetry/index.ts'
import { type Degradation, effectOf } from '../detectors/degradation.ts'
import { adviceFor } from '../detectors/next-steps.ts'

export interface Neighbours {
  /** The work's own part of the harm beside the whole, or the whole beside that part. */
  readonly sibling: Degradation | undefined
  /** The findings about the same operation in the previous interval. */
  readonly earlier: readonly (readonly [Finding, Degradation])[]
}

export function placeOf(
  one: Degradation,
  { earlier, sibling }: Neighbours,
  { clusterId, nodeId }: { readonly clusterId: string; readonly nodeId: string },
): string {
  const { series, symptom } = one
  const judge = series.kind === 'storage' ? nodeId : clusterId
  const plain = [judge, series.kind, series.service ?? [], series.operation ?? []].flat().join(' ')
  if (adviceFor(one).code === 'work_lost') return `${plain} ${symptom}`
  const alike = earlier.filter(([, its]) => effectOf(its) === effectOf(one))
  const isOwn = isOwnFault(one, sibling !== undefined)
  const [same] = alike.find(([, its]) => isOwnFault(its, alike.length > 1) === isOwn) ?? []
  const [[other] = []] = alike
  if (same !== undefined || sibling === undefined) return (same ?? other)?.place ?? plain
  const isTaken = other === undefined ? !isOwn : other.place === plain
  return isTaken ? `${plain} second` : plain
}

/** Slow code and a bug are reported by the whole for as long as no child is worse still. */
function isOwnFault(one: Degradation, isDivided: boolean): boolean {
  const { error, isNested, isOwnPart, programmingError } = one
  if (effectOf(one) === 'slow') return isNested !== true
  return isDivided ? isOwnPart === true : error !== undefined && error === programmingError?.example
}
