/** Adds to a finding what its chain of waits has shown. */
import { type Finding, faults, UNKNOWN_WHY } from '../../../core/telemetry/index.ts'
import type { WaitChain } from '../../../core/wire/index.ts'
import { IF_NORMAL } from './chain-wording.ts'

/** The summary and the advice change only if the chain has found more than the finding states. */
export function withChain(finding: Finding, waits: WaitChain): Finding {
  const { afterChange, profile, summary, waits: earlier } = finding
  const detail = (finding.detail ?? '').replace(earlier ? endText(finding, earlier) : '', '').trim()
  const { end, is_cause, is_contended, links, remedy, subject } = waits
  // A function that competes with itself is named in the summary only as the victim.
  const isNamed = summary.includes(subject) && (end === 'edge' || !is_contended)
  // A single link adds something only if it says what is awaited, such as a greeting.
  const shown = isNamed && links.length === 1 && end !== 'edge' ? finding : { ...finding, waits }
  if (profile !== undefined) return shown
  if (!is_cause) return isBehindServer(waits) ? withSlowServer(shown, waits) : shown
  const linked = { ...shown, ...linksOf(finding, waits) }
  if (isNamed) return linked
  const { unexplained: _, ...explained } = linked
  return {
    ...explained,
    detail: `${endText(finding, waits)} ${detail}`.trim(),
    remedy: afterChange ? `${remedy} If the change is at fault, undo it.` : remedy,
  }
}

/** Refers back to a run that the finding has just named, such as the holder of a slot. */
function endText({ namedRun: id, subject }: Finding, waits: WaitChain): string {
  if (id === undefined) return waits.summary
  return waits.summary.replace(`run ${id} of workflow '${subject}'`, 'that run')
}

/** A problem must not call its cause unknown while one of its consequences has found it. */
export function withChainAmong(root: Finding, consequences: readonly Finding[]): Finding {
  const finding = withBestChain(root, consequences)
  const { remedy, subject, waits } = finding
  if (waits?.subject !== subject || !(waits.is_cause || isBehindServer(waits))) return finding
  // The finding has measured that this time is not normal.
  const [advice = ''] = waits.remedy.split(` ${IF_NORMAL}`)
  return { ...finding, remedy: remedy.replace(UNKNOWN_WHY, () => advice) }
}

function withBestChain(root: Finding, consequences: readonly Finding[]): Finding {
  const chains = consequences.flatMap(({ waits }) => waits ?? [])
  const waits = chains.find(({ is_cause }) => is_cause)
  if (root.unexplained !== undefined && waits !== undefined) return withChain(root, waits)
  // This chain shows how a slow server delays work that never asks it.
  const indirect = chains.find((one) => isBehindServer(one) && one.subject === root.subject)
  if (root.waits?.is_cause) return root
  if (indirect !== undefined) return { ...root, waits: indirect }
  // A rule may take over the problem of some work when that gets worse, and find less than before.
  const own = consequences
    .filter((one) => isAboutSameWork(one, root))
    .flatMap((one) => one.waits ?? [])
  const shown = own.find(({ is_cause }) => is_cause) ?? root.waits ?? own[0]
  return shown === undefined ? root : { ...root, waits: shown }
}

function isAboutSameWork(one: Finding, { subjects }: Finding): boolean {
  return one.subjects.some(
    ({ id, kind }) =>
      (kind === 'queue' || kind === 'function') &&
      subjects.some((its) => its.kind === kind && its.id === id),
  )
}

function isBehindServer({ end, is_contended }: WaitChain): boolean {
  return end === 'edge' && is_contended
}

/** A short wait proves nothing, unless the measurements show that its server has become slow. */
function withSlowServer(finding: Finding, { subject: name }: WaitChain): Finding {
  const part = { of: 'waits', effect: faults.delayed({ kind: 'dependency', name }), share: 1 }
  return { ...finding, parts: [...(finding.parts ?? []), part] }
}

/** If the chains of several findings have one end, the nearest finding explains the others. */
function linksOf(
  { causes = [], parts = [] }: Finding,
  waits: WaitChain,
): Pick<Finding, 'causes' | 'parts'> {
  const nearer = waits.links
    .slice(1)
    .map((_, index) => ({ of: 'waits', effect: faults.heldUp(waits, index + 1), share: 1 }))
  return {
    causes: [...causes, faults.heldUp(waits, waits.links.length)],
    parts: [...parts, ...nearer],
  }
}
