/** Says which tests count as the tests of a module. */
import { statSync } from 'node:fs'
import path from 'node:path'

/**
 * The tests outside `src/` that are written for a folder, as patterns of their paths. Together with
 * the tests beside the code, they must pass in about ten seconds.
 */
const TESTS_ELSEWHERE: Readonly<Record<string, readonly string[]>> = {
  'src/authorization': ['test/node/rights', 'test/node/tenants'],
  'src/client': ['test/client/client', 'test/client/cluster-client', 'test/queue/consume'],
  'src/node/tokens': ['test/monitoring/tokens', 'test/node/signed-tokens'],
  'src/rpc/forwarding': ['test/fabric/forwarding'],
  'src/systems/queue': ['test/queue/model.test', 'test/queue/key-restarts'],
}

/** Returns the patterns of the tests for a folder or file, given relative to the repository. */
export function testsOf(target: string): string[] {
  const folder = `${statSync(target).isDirectory() ? target : path.posix.dirname(target)}/`
  const elsewhere = Object.entries(TESTS_ELSEWHERE)
    .filter(([module]) => folder.startsWith(`${module}/`) || module.startsWith(folder))
    .flatMap(([, tests]) => tests)
  return [folder, ...elsewhere]
}
