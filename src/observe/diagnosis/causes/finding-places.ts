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
  const { isOwnPart, series, symptom } = one
  const judge = series.kind === 'storage' ? nodeId : clusterId
  const plain = [judge, series.kind, series.service ?? [], series.operation ?? []].flat().join(' ')
  if (adviceFor(one).code === 'work_lost') return `${plain} ${symptom}`
  const second = `${plain} second`
  // Without the failures of the child, the whole is the own part again.
  if (effectOf(one) !== 'slow') return sibling === undefined || isOwnPart ? plain : second
  const slow = earlier.filter(([, its]) => effectOf(its) === 'slow')
  const [same] = slow.find(([, its]) => isOwnTime(its) === isOwnTime(one)) ?? []
  const [[other] = []] = slow
  if (same !== undefined || sibling === undefined) return (same ?? other)?.place ?? plain
  const isTaken = other === undefined ? !isOwnTime(one) : other.place === plain
  return isTaken ? second : plain
}

/** Slow code is reported by its whole time for as long as no child is slower still. */
function isOwnTime({ isNested }: Degradation): boolean {
  return isNested !== true
}
