/**
 * Walks over the findings of all nodes. Each step ends at a fault (faults.ts), and a finding that
 * lists this fault in `causes` is the next stop, if it fits (fit.ts).
 *
 * The steps of measured work are its `parts`, which its judge has taken from its account. A rule
 * states a fact and has no account, so it lists in `effects` the faults that would explain it
 * whole.
 */
import {
  type Fault,
  type Finding,
  type FindingPart,
  faultText,
  vagueness,
} from '../../../core/telemetry/index.ts'
import { isFigure } from '../../../core/wire/index.ts'
import { fitsEffect, fitsPart } from './fit.ts'
import { type Causes, walk } from './walk.ts'

/** Returns the cause of each finding that another explains. */
export function causesAmong(findings: Iterable<Finding>): Causes<Finding> {
  const all = [...findings]
  const byFault = new Map<string, Finding[]>()
  // Work that gets more requests passes them on, whatever else it suffers and retries.
  const isSurge = ({ code }: Finding) => Number(code === 'work_surged')
  for (const finding of all.toSorted((a, b) => isSurge(b) - isSurge(a)))
    for (const fault of finding.causes ?? [])
      byFault.getOrInsert(faultText(fault), []).push(finding)
  const at = (fault: Fault) => (byFault.get(faultText(fault)) ?? []).values()
  // A rule's finding accepts a detector's finding as its cause only if the latter is more
  // informative. Rule findings pick their causes first, so that such a detector finding remains the
  // origin whichever node reported it.
  const starts = all.toSorted((a, b) => vagueness(a) - vagueness(b))
  const ofFacts = walk(starts, {
    stepsFrom: ({ effects = [] }) =>
      effects.map((effect, index) => ({ effect, share: 1, of: `${index}` })),
    endsOf: ({ effect }, from) => at(effect).filter((cause) => fitsEffect(cause, from, effect)),
  })
  const ofAccounts = {
    stepsFrom: partsOf,
    endsOf: (part: FindingPart, from: Finding) =>
      at(part.effect).filter((cause) => fitsPart(cause, from, part)),
  }
  return walk(starts, ofAccounts, ofFacts)
}

function partsOf(finding: Finding): FindingPart[] {
  return (finding.parts ?? []).map((part) => ({
    ...part,
    // The parts of a slow database or resource are the stalls of its nodes, which count together.
    isJoint: part.isJoint ?? (part.of === undefined && !isFigure(finding)),
  }))
}
