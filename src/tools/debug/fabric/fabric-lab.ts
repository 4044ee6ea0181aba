/** Runs measurements on a fabric of any size and topology. */
import { resolve } from 'node:path'
import { pathToFileURL } from 'node:url'
import type { NodeDeps } from '../../../node/app/index.ts'
import {
  CannotJudgeError,
  countOption,
  defineTool,
  type Finding,
  flagsWith,
  type ToolRun,
} from '../tool.ts'
import { discoveryChaos } from './discovery-chaos.ts'
import { discoveryLoad } from './discovery-load.ts'
import { labSettings } from './lab.ts'
import { layout, shapes } from './layout.ts'
import { gossip } from './scenarios/gossip.ts'
import { leaks } from './scenarios/leaks.ts'
import { memory } from './scenarios/memory.ts'
import { ports } from './scenarios/ports.ts'
import { replication } from './scenarios/replication.ts'
import type { Scenario } from './scenarios/scenario.ts'

const scenarios = { memory, gossip, ports, leaks, replication } as const satisfies Record<
  string,
  Scenario
>

/** These scenarios are also available as separate tools, with more options. */
const tools = { 'discovery-load': discoveryLoad, 'discovery-chaos': discoveryChaos } as const

const names = [
  ...(Object.keys(scenarios) as (keyof typeof scenarios)[]),
  ...(Object.keys(tools) as (keyof typeof tools)[]),
] as const

export const fabricLab = defineTool({
  options: {
    scenario: { kind: 'choice', choices: names, default: 'memory', help: 'what to measure' },
    nodes: countOption('number of nodes', 5, 2),
    topology: {
      kind: 'choice',
      choices: shapes,
      default: 'STAR_HUB',
      help: 'topology of the initial connections',
    },
    systems: {
      kind: 'text',
      value: 'file',
      help: 'module that exports your own `systems`, to run on every node',
    },
  },
  async run({ nodes, scenario, systems, topology }, run) {
    const found = await (scenario in tools
      ? runTool(scenario as keyof typeof tools, nodes, run)
      : scenarios[scenario as keyof typeof scenarios]({
          ...run,
          lab: {
            nodes: layout(topology, nodes),
            settings: (index) => labSettings({ name: `lab-${index}`, clusterId: 'debug-lab' }),
            signal: run.signal,
            ...(systems !== undefined && { deps: { systems: await systemsOf(systems) } }),
          },
        }))
    return {
      ...found,
      report: {
        generated_at_unix: Date.now() / 1000,
        config: { scenario, nodes, topology },
        ...found.report,
      },
    }
  },
})

function runTool(name: keyof typeof tools, featureNodes: number, run: ToolRun): Promise<Finding> {
  const tool = tools[name]
  return tool.run(flagsWith(tool.options, { featureNodes }), run)
}

/**
 * Imports the user's module and returns its `systems` export.
 *
 * @throws {CannotJudgeError} If the module cannot be loaded or does not export a `systems` array.
 */
async function systemsOf(file: string): Promise<NonNullable<NodeDeps['systems']>> {
  const { systems } = await import(pathToFileURL(resolve(file)).href).catch((error: unknown) => {
    throw new CannotJudgeError(`${file} cannot be loaded: ${(error as Error).message}`, {
      cause: error,
    })
  })
  if (!Array.isArray(systems)) throw new CannotJudgeError(`${file} exports no list \`systems\``)
  return systems
}
