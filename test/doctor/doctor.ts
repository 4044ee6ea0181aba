/**
 * The doctor as an operator consults it: `mpreg doctor` in a process of its own, judged by what it
 * prints.
 */
import { mpreg } from '../support/run-mpreg.ts'
import type { OperatorFabric } from './operator-fabric.ts'

/** A finding as it stands on the screen. */
export interface PrintedFinding {
  readonly severity: string
  readonly summary: string
  readonly code: string
  readonly node: string
  readonly subject: string
  readonly evidence: readonly string[]
  readonly remedy: string
  readonly command: string
}

export interface Consultation {
  readonly code: number | null
  readonly stdout: string
  /** How many nodes were examined, and which could not be. */
  readonly stderr: string
  /** Without what is true of a busy machine, whatever the test does. */
  readonly findings: readonly PrintedFinding[]
}

/** Between two consultations, ms: each asks every node. */
const PAUSE_MS = 200
/** Shortly after a start. */
const NOT_KNOWN_YET = 'no faults found so far'

/** Consults until the answer is accepted; of one that never is, the last is thrown. */
export async function consultUntil(
  monitoringUrl: string,
  accepts: (answer: Consultation) => boolean,
  limitMs: number,
): Promise<Consultation> {
  const deadline = performance.now() + limitMs
  for (let times = 1; ; times++) {
    const answer = await consult(monitoringUrl)
    if (accepts(answer)) return answer
    if (performance.now() > deadline) {
      throw new Error(
        `the doctor still says after ${limitMs / 1000} s, asked ${times} times:\n${answer.stderr}${answer.stdout}`,
      )
    }
    await new Promise((resolve) => setTimeout(resolve, PAUSE_MS))
  }
}

/** A node that is not back yet is no fault, but the fabric is not whole without it. */
export function isHealthy(fabric: OperatorFabric): (answer: Consultation) => boolean {
  return ({ findings, stderr, stdout }) =>
    findings.length === 0 &&
    !stdout.startsWith(NOT_KNOWN_YET) &&
    stderr.startsWith(`Nodes examined: ${fabric.size}.\n`)
}

async function consult(
  monitoringUrl: string,
  words: readonly string[] = [],
): Promise<Consultation> {
  const { code, stderr, stdout } = await mpreg(['doctor', '--url', monitoringUrl, ...words])
  if (!stderr.startsWith('Nodes examined: ')) throw new Error(`the doctor said: ${stderr}${stdout}`)
  const texts = stdout.trimEnd().split('\n\n')
  const findings = texts
    .filter((text) => text !== 'healthy' && !text.startsWith(NOT_KNOWN_YET))
    .map(readFinding)
  return { code, stdout, stderr, findings: findings.filter((finding) => !isOfBusyMachine(finding)) }
}

/**
 * It gave a node no processor, and nothing but slow answers followed from that. No test here slows
 * a cluster down.
 */
function isOfBusyMachine({ code, evidence }: PrintedFinding): boolean {
  if (code === 'cluster_slow') return true
  return code === 'cpu_starved' && !evidence.some((line) => line.startsWith('hence'))
}

function readFinding(text: string): PrintedFinding {
  const lines = text.split('\n')
  const [, severity, summary] = /^(critical|warning|info): (.+)$/.exec(lines[0] ?? '') ?? []
  const [, code, node, subject] =
    /^ {2}(\w+) at (\S+?)(?:, about (.+))?$/.exec(lines[1] ?? '') ?? []
  const remedy = lines.find((line) => line.startsWith('  what to do: '))
  const command = lines.find((line) => line.startsWith('  $ '))
  if (
    severity === undefined ||
    summary === undefined ||
    code === undefined ||
    node === undefined ||
    remedy === undefined
  ) {
    throw new Error(`no finding: ${text}`)
  }
  return {
    severity,
    summary,
    code,
    node,
    subject: subject ?? node,
    evidence: lines
      .filter((line) => line.startsWith('  - '))
      .map((line) => line.slice('  - '.length)),
    remedy: remedy.slice('  what to do: '.length),
    command: command?.slice('  $ '.length) ?? '',
  }
}
