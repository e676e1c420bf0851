//! Recognizes the errors of TLS libraries about a certificate that is not valid yet, or has expired.
//!
//! The result only decides whether the user gets a hint about the date of the run.

use std::fs::File;
use std::io::{self, Read as _, Seek as _, SeekFrom};
use std::path::Path;

/// The most bytes at the end of a file that are searched.
const SEARCHED_BYTES: u64 = 1 << 20;

/// Parts of the errors, in lowercase letters only, so that `not yet valid` also finds `NOT_YET_VALID`.
const PHRASES: [&str; 10] = [
    "notyetvalid",
    "notvalidyet",
    "notyetbeenactivated",
    "validitycheckfailed",
    "validitystartsinthefuture",
    "certificatehasexpired",
    "certificateexpired",
    "certhasexpired",
    "certexpired",
    "expiredcertificate",
];

/// Returns whether a line of `output` says that a certificate is not valid at the present date.
#[must_use]
pub fn has_validity_error(output: &str) -> bool {
    for line in output.to_ascii_lowercase().lines() {
        // Leases and tokens can be "not yet valid" too.
        if !line.contains("cert") {
            continue;
        }
        let letters: String = line.chars().filter(char::is_ascii_lowercase).collect();
        if PHRASES.iter().any(|phrase| letters.contains(phrase)) {
            return true;
        }
    }
    false
}

/// Returns whether the end of a file [has such an error](has_validity_error). A file that cannot be read has none.
#[must_use]
pub fn file_has_validity_error(log: &Path) -> bool {
    let Ok(tail) = read_tail(log) else { return false };
    has_validity_error(&String::from_utf8_lossy(&tail))
}

fn read_tail(log: &Path) -> io::Result<Vec<u8>> {
    let mut file = File::open(log)?;
    let start = file.metadata()?.len().saturating_sub(SEARCHED_BYTES);
    file.seek(SeekFrom::Start(start))?;
    let mut tail = Vec::new();
    file.take(SEARCHED_BYTES).read_to_end(&mut tail)?;
    Ok(tail)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_errors_of_common_libraries_are_recognized() {
        for (library, error) in [
            ("OpenSSL", "certificate verify failed: certificate is not yet valid (_ssl.c:992)"),
            ("curl", "curl: (60) SSL certificate problem: certificate has expired"),
            ("Go", "x509: certificate has expired or is not yet valid: current time 2000-01-01T00:00:00Z is before"),
            ("Java", "java.security.cert.CertificateNotYetValidException: NotBefore: Thu Jan 31"),
            ("Java", "java.security.cert.CertPathValidatorException: validity check failed"),
            ("rustls", "invalid peer certificate: NotValidYet"),
            ("rustls", "InvalidCertificate(Expired)"),
            ("GnuTLS", "The certificate chain uses not yet valid certificate."),
            ("GnuTLS", "The certificate chain uses expired certificate."),
            ("Wget", "The certificate has not yet been activated"),
            ("Node.js", "  code: 'CERT_NOT_YET_VALID'"),
            ("Node.js", "  code: 'CERT_HAS_EXPIRED'"),
            ("Erlang", "{bad_cert,cert_expired}"),
        ] {
            assert!(has_validity_error(&format!("starting\n{error}\nexiting\n")), "{library}");
        }
    }

    #[test]
    fn unrelated_errors_are_ignored() {
        for output in [
            "certificate verify failed: self-signed certificate",
            "loaded the certificate\nthe lease is not yet valid",
            "the certificate expires in 30 days",
        ] {
            assert!(!has_validity_error(output), "{output}");
        }
    }
}
