/** The library behind `mpreg/transport`, for writing other protocols. No node uses it. */
export * from './adapter.ts'
export * from './correlation.ts'
export * from './enhanced-adapter.ts'
export * from './protocols.ts'
