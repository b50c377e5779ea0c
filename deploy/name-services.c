// Linked into the static programs. A static glibc still loads the modules that /etc/nsswitch.conf names, and those of
// another glibc version can crash it. `althing run` is copied into any image, so it uses only the built-in services.
#include <nss.h>

__attribute__((constructor)) static void use_built_in_name_services(void) {
    __nss_configure_lookup("hosts", "files dns");
    __nss_configure_lookup("passwd", "files");
    __nss_configure_lookup("group", "files");
}
