import { adviceFor, type Target } from '../runtime/connection-errors.ts';
import { isError } from '../runtime/errors.ts';
import { withHostedAddress } from './management-refusals.ts';
import { ManagementError } from './management.ts';
import { CertificateError, describeCertificateError } from './tls.ts';

/** Explains why the broker or its management API cannot be used, and suggests a fix. The result never includes a password. */
export function explainBrokerError(error: unknown, target: Target): string {
  if (isError(error) && error.cause instanceof CertificateError)
    return `${target.setting} cannot be used for ${target.address}: ${describeCertificateError(error.cause)}`;
  const advice = adviceFor(error, target);
  return error instanceof ManagementError ? withHostedAddress(advice, error.message) : advice;
}
