import { describeProcesses } from './processes.ts'

describeProcesses(4)
