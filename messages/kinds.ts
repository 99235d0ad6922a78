import config from '../ingestion.config.ts';

/** The kinds from `ingestion.config.ts`, for programs written against release 1.0.0. Internal code takes the config as a parameter. */
export const KINDS = config.kinds;
