/** A node of the packed package, on any runtime, that starts workflows and also works on them. */
import type { SettingsInput } from '../../src/index.ts'
import { logSink, NODE_SETTINGS } from '../node.ts'
import { roleInput, serveRole } from '../role.ts'
import { STEP_RESULT, workflowLoad } from '../workflow-load.ts'

const { concurrency, project, storage } = roleInput<{
  concurrency: number
  project: string
  storage: SettingsInput
}>()
const load = process.getBuiltinModule('node:module').createRequire(`${project}/package.json`)
const { createNode }: typeof import('../../src/index.ts') = load('mpreg')
const node = await createNode({ ...NODE_SETTINGS, ...storage }, { logSink })
node.workflow(
  'steps',
  async (run, steps: number) => {
    for (let step = 0; step < steps; step++) await run.step(`step-${step}`, () => STEP_RESULT)
    return steps
  },
  { concurrency },
)
await node.start()
serveRole(
  workflowLoad(async (steps) =>
    Number(await (await node.workflows.start('steps', steps)).result()),
  ),
)
