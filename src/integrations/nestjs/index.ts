/**
 * The nestjs module holds the NestJS integration: its Nest module and its decorators. Only the
 * entry point `mpreg/nestjs` loads it. Start reading at module.ts.
 */
export { MpregConsumer, MpregFunction, MpregSubscribe } from './decorators.ts'
export {
  InjectMpreg,
  MPREG_NODE,
  MpregModule,
  type MpregModuleAsyncOptions,
  type MpregModuleOptions,
} from './module.ts'
