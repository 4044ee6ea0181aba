/**
 * A suspicion is a finding whose faults may be texts such as `peer:ws://b:1`. Nodes send their
 * findings to each other in this form, and the systems of applications may return it.
 */
import { type Fault, faultText, readFault } from './faults.ts'
import type { Finding, FindingPart } from './finding.ts'

export interface Suspicion extends Omit<Finding, 'causes' | 'effects' | 'parts'> {
  readonly causes?: readonly (Fault | string)[]
  readonly effects?: readonly (Fault | string)[]
  readonly parts?: readonly (Omit<FindingPart, 'effect'> & { readonly effect: Fault | string })[]
}

export function asSuspicion({ causes, effects, parts, ...finding }: Finding): Suspicion {
  return {
    ...finding,
    ...(causes && { causes: causes.map(faultText) }),
    ...(effects && { effects: effects.map(faultText) }),
    ...(parts && {
      parts: parts.map((part) => ({ ...part, effect: faultText(part.effect) })),
    }),
  }
}

export function readSuspicion({ causes, effects, parts, ...finding }: Suspicion): Finding {
  const read = (fault: Fault | string) => (typeof fault === 'string' ? readFault(fault) : fault)
  return {
    ...finding,
    ...(causes && { causes: causes.map(read) }),
    ...(effects && { effects: effects.map(read) }),
    ...(parts && { parts: parts.map((part) => ({ ...part, effect: read(part.effect) })) }),
  }
}
