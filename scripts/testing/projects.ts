/** The projects of Vitest, which say how the test files share processes. */
import { findFiles, isSystemTest } from './test-files.ts'

export type Project = 'alone' | 'shared' | 'simulated' | 'unit' | 'system' | 'warm' | 'long'

/** These files measure or change their process, so each gets a process of its own. */
const ALONE: string[] = [
  'jobs/workflows/untraced-versions',
  'node/app/process-probe',
  'node/storage/full-disk-journal',
].map(testFiles)

/**
 * These run in virtual time and wait for nothing. run-files.ts gives them few workers, so that
 * the simulator is compiled once.
 */
const SIMULATED: string[] = [
  'cache/{deciding,events,histories,lifetimes,shared-cache,writes-after-clock-set}',
  'core/client/presence',
  'observe/diagnosis/{accounts/accounts,detectors,releases/generated}',
  'cluster/fabric/{doctor,explanations,fabric,forwarding,losses}',
  'federation/{discovery,federation,hubs,namespace-policy}',
  'cluster/fabric/{backlog-gaps,guide-situations,own-changes,topologies}',
  'observe/monitoring/{measured-work,measured-messages}',
  'jobs/queue/{jobs-in-fabric,one-queue,postponed-jobs,queue-federation,queue-reach,trouble,unattended}',
  'jobs/erasure/erasure',
  'jobs/output/generated',
  'coordination/{histories,mixed-groups}',
  'jobs/replay/generated',
  'tools/simulator/**',
  'jobs/workflows/{engine,generated,halts,paused-limits,simulated,step-retries,versions}',
  'jobs/workflows/{changed-work,control/control,slots/deadlocks}',
].map(testFiles)

/**
 * These system tests spend most of their time in nodes of their own process, and leave that process
 * as they found it. They share processes, so that the sources are loaded and optimised only once.
 */
const WARM: string[] = [
  'test/{cluster/users,coordination,federation,jobs,node/restores,node/storage,node/worker}/**/*.system.test.ts',
  'test/{observe/monitoring,tools/cli}/**/*.system.test.ts',
]

/** These match {@link WARM}, but measure or change their process. */
const NOT_WARM: string[] = [
  'jobs/{database-client/processes,output/unawaited,workflows/rejections}',
  'jobs/encryption/keyless-dispatcher',
  'jobs/queue/life-cycle/statements',
  'node/{storage/fetches,storage/statement-plans,worker/deployments}',
  'tools/cli/{archive,passive-node}',
].map((name) => testFiles(`${name}.system`))

const warm = new Set(findFiles(WARM)).difference(new Set(findFiles(NOT_WARM)))
const alone = new Set(findFiles(ALONE))
const simulated = new Set(findFiles(SIMULATED))

export function projectOf(file: string): Project {
  if (file.endsWith('.long.test.ts')) return 'long'
  if (file.startsWith('src/')) return 'unit'
  if (isSystemTest(file)) return warm.has(file) ? 'warm' : 'system'
  if (alone.has(file)) return 'alone'
  return simulated.has(file) ? 'simulated' : 'shared'
}

function testFiles(name: string): string {
  return `test/${name.endsWith('**') ? `${name}/*` : name}.test.ts`
}
