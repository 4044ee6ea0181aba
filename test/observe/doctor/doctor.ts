/** Runs `mpreg doctor` in a separate process, as an operator would, and parses what it prints. */
import { mpreg } from '../../support/run-mpreg.ts'
import type { OperatorFabric } from './operator-fabric.ts'

/** A finding as it is printed in the terminal. */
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
  /** The error output, which says how many nodes were examined and which ones could not be. */
  readonly stderr: string
  /** The findings, excluding those that a busy machine causes regardless of the test. */
  readonly findings: readonly PrintedFinding[]
}

/** The pause between two runs of the doctor, each of which queries every node. */
const PAUSE_MS = 200
/** The doctor prints this text shortly after a node has started. */
const NOT_KNOWN_YET = 'no faults found so far'

/**
 * Runs the doctor until `accepts` returns true. On timeout, it throws an error that contains the
 * last output.
 */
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

/**
 * Accepts only a result without findings in which all nodes were examined. A node that has not
 * returned yet causes no finding, but the fabric is incomplete without it.
 */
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
 * Returns whether a finding is due to a busy machine: a node was starved of processor time, with no
 * consequence except slow responses. No test here slows a cluster down on purpose.
 */
function isOfBusyMachine({ code, evidence }: PrintedFinding): boolean {
  if (code === 'cluster_slow') return true
  return code === 'cpu_starved' && !evidence.some((line) => line.startsWith('This also affects'))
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
