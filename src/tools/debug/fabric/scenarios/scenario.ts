/** Types for scenarios, which are measurements on a fabric that `fabric-lab` starts. */
import type { Finding, ToolRun } from '../../tool.ts'
import type { LabOptions } from '../lab.ts'

export interface FabricScenarioOptions extends ToolRun {
  /** The options for the fabric, with the size and topology from the command line. */
  readonly lab: LabOptions
}

export type Scenario = (options: FabricScenarioOptions) => Promise<Finding>
