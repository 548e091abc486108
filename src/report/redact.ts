export { redact } from '../base/redact.ts';
